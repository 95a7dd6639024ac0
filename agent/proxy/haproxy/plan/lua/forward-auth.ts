// Lua: forward authentication, with the request headers that Traefik sends.
import { AUTH_SERVER_HEADER, AUTH_SERVERS_MAP } from '../names.ts'

export const FORWARD_AUTH_LUA = String.raw`
local auth_servers = Map.new(directory .. '/${AUTH_SERVERS_MAP}', Map._str)
local AUTH_ATTEMPTS = 3
local AUTH_PENALTY_MS = 10000

-- Authentication services decide by these headers, so they never come from the client or a proxy.
local TARGET_HEADERS = set_of([[host x-forwarded-host x-forwarded-method x-forwarded-proto
  x-forwarded-uri x-original-method x-original-uri x-original-url ${AUTH_SERVER_HEADER}]])

local function dashed(name) return (name:gsub('_', '-')) end

local function auth_request(txn, headers, host, path)
  local lines = {
    'GET ' .. path .. ' HTTP/1.1',
    'host: ' .. host,
    'x-forwarded-method: ' .. txn.sf:method(),
    'x-forwarded-proto: ' .. txn:get_var('txn.scheme'),
    'x-forwarded-host: ' .. txn.sf:req_fhdr('host'),
    'x-forwarded-uri: ' .. txn.sf:pathq(),
  }
  for name, values in pairs(headers) do
    if not HOP_HEADERS[name] and not TARGET_HEADERS[dashed(name)] then
      for index = 0, #values do lines[#lines + 1] = name .. ': ' .. values[index] end
    end
  end
  return table.concat(lines, '\r\n') .. '\r\n'
end

local failed_at = new_cache(1024)

-- Returns the servers from a random one onwards, with those that failed recently at the end.
local function auth_candidates(key)
  local servers, healthy, failed = {}, {}, {}
  for server in (auth_servers:lookup(key) or ''):gmatch('[^,]+') do servers[#servers + 1] = server end
  local first, now = math.random(math.max(1, #servers)), now_ms()
  for offset = 1, #servers do
    local server = servers[(first + offset) % #servers + 1]
    table.insert(now - (failed_at.get(server) or 0) < AUTH_PENALTY_MS and failed or healthy, server)
  end
  return table.move(failed, 1, #failed, #healthy + 1, healthy)
end

local function query_auth_service(txn, key, request)
  local last_resort = hold(txn, function() return not auth_servers:lookup(key) and key end)
  local servers = last_resort and { last_resort } or auth_candidates(key)
  -- A single server is tried twice, because no other can make up for a transient failure.
  if #servers == 1 then servers[2] = servers[1] end
  for attempt = 1, math.min(AUTH_ATTEMPTS, #servers) do
    for address in servers[attempt]:gmatch('[^|]+') do
      local response = relay_request(address, request)
      if response then return response end
    end
    failed_at.set(servers[attempt], now_ms())
  end
end

-- Returns false if the header does not fit into the buffer, which HAProxy itself does not report.
local function add_request_header(txn, name, value)
  local count = txn.f:req_fhdr_cnt(name)
  txn.http:req_add_header(name, value)
  return txn.f:req_fhdr_cnt(name) > count
end

local function is_listed_cookie(policy, cookie)
  for _, listed in ipairs(policy.cookie or {}) do
    local prefix = listed[1]:match('^(.*)%*$') or listed[1] .. '='
    if cookie:sub(1, #prefix) == prefix then return true end
  end
  return false
end

-- Returns the verdict and the service's response. After a 2xx response, "added" has the listed cookies.
local function forward_auth(txn, policy, added)
  local key, host, path = table.unpack(policy.auth[1])
  local response = query_auth_service(txn, key, auth_request(txn, txn.http:req_get_headers(), host, path))
  if not response then return 'no-auth' end
  if response.status >= 300 then return 'reply', response end
  for _, header in ipairs(response.headers) do
    if header[1] == 'set-cookie' and is_listed_cookie(policy, header[2]) then table.insert(added, header) end
  end
  return 'pass', response
end

-- Gives the listed headers only the values from the service's 2xx response. Returns false if one
-- does not fit.
local function copy_auth_headers(txn, policy, response)
  local copied = {}
  for _, copy in ipairs(policy.copy or {}) do copied[dashed(copy[1])] = copy[1] end
  for name in pairs(txn.http:req_get_headers()) do
    if copied[dashed(name)] then txn.http:req_del_header(name) end
  end
  for _, header in ipairs(response.headers) do
    local name, value = header[1], header[2]
    if copied[dashed(name)] == name and not add_request_header(txn, name, value) then return false end
  end
  return true
end
`
