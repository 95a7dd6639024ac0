// Lua: basic authentication. Password hashes are slow on purpose and anyone can trigger them, so
// results are cached and each client gets one check at a time. The hashes are computed by another
// process (daemon/check-passwords.ts).
import { PASSWORD_SOCKET } from '../../types.ts'

export const BASIC_AUTH_LUA = String.raw`
local MAX_PASSWORD_BYTES = 256
local MAX_CHECKS = 8
local CHECK_QUEUE_MS = 20000
-- A check that is this old probably belongs to a request that was aborted.
local ABANDONED_MS = 5000
local CHECKER_WAIT_MS = 10000
local CHECK_SECONDS = 20

-- Separate caches, so that guessing does not evict the credentials of signed-in users.
local accepted, rejected = new_cache(4096), new_cache(1024)

-- Returns a free slot, unless the client already has a check. A slot is a variable that holds the
-- start time and the client of a running check.
local function free_slot(txn, client)
  local free, now = nil, now_ms()
  for index = 1, MAX_CHECKS do
    local slot = 'proc.password_check_' .. index
    local started_at, owner = (txn:get_var(slot) or ''):match('(%d+) (.*)')
    if not started_at or now - tonumber(started_at) > ABANDONED_MS then
      free = slot
    elseif owner == client then
      return nil
    end
  end
  return free
end

-- Returns the checker's response, or nil. Waits for a checker that is starting.
local function query_checker(request)
  local deadline = now_ms() + CHECKER_WAIT_MS
  repeat
    local socket = core.tcp()
    socket:settimeout(CHECK_SECONDS)
    local response = socket:connect('unix@' .. directory .. '/${PASSWORD_SOCKET}')
      and socket:send(request)
      and socket:receive('*l')
    socket:close()
    if response and response ~= '' then return response end
    core.msleep(200)
  until now_ms() > deadline
end

-- Returns "match", "mismatch", "busy" if the check could not start in time, or "error".
local function check_password(txn, client, password, hash)
  local key = txn.c:digest(hash .. ':' .. password, 'sha256')
  -- Passes a recent match on to the other threads.
  local shared = 'proc.password_match_' .. key:byte()
  local deadline, slot = now_ms() + CHECK_QUEUE_MS, nil
  while true do
    if accepted.get(key) then return 'match' end
    if rejected.get(key) then return 'mismatch' end
    if txn:get_var(shared) == txn.c:hex(key) then
      accepted.set(key, true)
      return 'match'
    end
    slot = free_slot(txn, client)
    if slot then break end
    if now_ms() > deadline then return 'busy' end
    core.msleep(100)
  end
  local check = now_ms() .. ' ' .. client
  txn:set_var(slot, check)
  local result = query_checker(txn.c:base64(hash .. ':' .. password) .. '\n') or 'error'
  if result == 'match' then
    accepted.set(key, true)
    txn:set_var(shared, txn.c:hex(key))
  end
  if result == 'mismatch' then rejected.set(key, true) end
  if txn:get_var(slot) == check then txn:unset_var(slot) end
  return result
end

local function text_reply(status, text, name, value)
  local headers = { { 'content-type', 'text/plain' }, { 'cache-control', 'no-store' }, { name, value } }
  return { status = status, headers = headers, body = text .. '\n' }
end

-- Returns the reply that denies the request, or nil if the request may continue.
local function basic_auth(txn, policy, address)
  local encoded = (txn.f:req_fhdr('authorization') or ''):match('^[Bb][Aa][Ss][Ii][Cc] +(%S+)$')
  local name, password = (encoded and txn.c:b64dec(encoded) or ''):match('^([^:]*):([^\0]*)$')
  for _, user in ipairs(name and #password <= MAX_PASSWORD_BYTES and policy.user or {}) do
    if user[1] == name then
      -- An IPv6 client usually controls a whole /64.
      local result = check_password(txn, address:sub(1, 16), password, user[2])
      if result == 'match' then return nil end
      if result == 'busy' then return text_reply(429, 'Too many sign-in attempts', 'retry-after', '5') end
      if result == 'mismatch' then break end
      return text_reply(503, 'The password cannot be checked', 'retry-after', '5')
    end
  end
  local challenge = 'Basic realm="' .. policy.realm[1][1] .. '", charset="UTF-8"'
  return text_reply(401, 'Authentication required', 'www-authenticate', challenge)
end
`
