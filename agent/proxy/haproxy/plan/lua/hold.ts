// Lua: holds a request while its route or auth service has no ready task.
import { AWAITED_MAP } from '../names.ts'

export const HOLD_LUA = String.raw`
local SHORT_HOLD_MS, MAX_HOLD_MS = 5000, 30000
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

-- Waits until is_ready(key), within the limits. Returns the last resort if it is to be used instead.
local function hold(txn, key, is_ready)
  txn:set_var('txn.waited', 1)
  local backend, since = txn.sf:be_name(), now_ms()
  if held_count(txn, backend) >= MAX_HELD_PER_ROUTE or held_count(txn, 'all') >= MAX_HELD then return end
  count_held(txn, backend, true)
  local counted = since // 1000
  local deadline = since + SHORT_HOLD_MS
  while not is_ready(key) and now_ms() < deadline do
    if now_ms() // 1000 ~= counted then
      counted = now_ms() // 1000
      count_held(txn, backend, false)
    end
    local last_resort = awaited:lookup(key)
    if last_resort then
      deadline = math.min(now_ms() + SHORT_HOLD_MS, since + MAX_HOLD_MS)
      local is_due = last_resort ~= '-' and now_ms() >= since + SHORT_HOLD_MS
      if is_due and accepts_connections(last_resort) then return last_resort end
    end
    core.msleep(100)
  end
end

core.register_action('wait_for_server', { 'http-req' }, function(txn)
  hold(txn, txn.sf:be_name(), function(backend) return txn.c:nbsrv(backend) > 0 end)
end)
`
