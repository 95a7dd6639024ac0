// Lua: holds a request while its route or auth service has no ready task.
import { HOLD_LIMIT_MS } from '../../../../../services/routes/route-hold.ts'
import { AWAITED_MAP } from '../names.ts'

export const HOLD_LUA = String.raw`
local SHORT_HOLD_MS, MAX_HOLD_MS = 5000, ${HOLD_LIMIT_MS}
local MAX_HELD_PER_ROUTE, MAX_HELD = 1000, 5000
local awaited = Map.new(directory .. '/${AWAITED_MAP}', Map._str)

-- Held requests are counted anew every second, because an aborted action cannot uncount itself.
-- Returns the latest second, its count and the count of the second before it.
local function read_held(txn, key)
  local now = now_ms() // 1000
  local second, current, previous = (txn:get_var('proc.held_' .. key) or '0 0 0'):match('(%d+) (%d+) (%d+)')
  local age = now - tonumber(second)
  -- Another thread's clock may be slightly ahead.
  if age == 0 or age == -1 then return now - age, tonumber(current), tonumber(previous) end
  return now, 0, age == 1 and tonumber(current) or 0
end

local function held_count(txn, key) return math.max(select(2, read_held(txn, key))) end

local function count_held(txn, backend, is_new)
  for _, key in ipairs({ backend, 'all' }) do
    local second, current, previous = read_held(txn, key)
    txn:set_var('proc.held_' .. key, ('%d %d %d'):format(second, current + 1, previous + (is_new and 1 or 0)))
  end
end

-- Tells a task whose stop has stalled from one that is shutting down. Requests share the result.
local connection_checks = new_cache(256)
local function accepts_connections(server)
  local check = connection_checks.get(server)
  if check and now_ms() < check.until_ms then return check.accepts end
  check = { accepts = false, until_ms = now_ms() + 2000 }
  connection_checks.set(server, check)
  local address, port = server:match('^(.*):(%d+)$')
  local socket = core.tcp()
  socket:settimeout(1)
  check.accepts = socket:connect(address, tonumber(port)) ~= nil
  check.until_ms = now_ms() + 500
  socket:close()
  return check.accepts
end

-- Waits, within the limits, until pending() no longer returns a key of the awaited map. Returns the
-- last resort if it is to be used instead.
local function hold(txn, pending)
  local key = pending()
  if not key then return end
  txn:set_var('txn.waited', 1)
  local backend, since = read_route(txn).backend, now_ms()
  if held_count(txn, backend) >= MAX_HELD_PER_ROUTE or held_count(txn, 'all') >= MAX_HELD then return end
  count_held(txn, backend, true)
  local counted = since // 1000
  local deadline = since + SHORT_HOLD_MS
  while key and now_ms() < deadline and not txn:get_var('txn.handover') do
    -- A replaced worker never learns of a new task.
    if txn.sf:stopping() == '1' then return hand_over(txn) end
    if now_ms() // 1000 ~= counted then
      counted = now_ms() // 1000
      count_held(txn, read_route(txn).backend, false)
    end
    local last_resort = awaited:lookup(key)
    if last_resort then
      deadline = math.min(now_ms() + SHORT_HOLD_MS, since + MAX_HOLD_MS)
      local is_due = last_resort ~= '-' and now_ms() >= since + SHORT_HOLD_MS
      if is_due and accepts_connections(last_resort) then return last_resort end
    end
    core.msleep(100)
    key = pending()
  end
end

-- Returns false if the route still has no ready task.
local function wait_for_server(txn, follow_route)
  local backend
  local twin_suffix = txn:get_var('txn.twin_suffix') or ''
  hold(txn, function()
    follow_route()
    local route = read_route(txn)
    backend = route.needs_task and (txn.c:nbsrv(route.backend .. twin_suffix) or 0) == 0 and route.backend
    return backend
  end)
  return not backend
end
`
