// Lua: the actions that ../backend-rules.ts calls.

export const ACTIONS_LUA = String.raw`
-- Returns the client's address in the form of ../addresses.ts. IPv4-mapped addresses become IPv4.
local function client_address(txn)
  return (txn:get_var('req.client_hex'):gsub('^00000000000000000000FFFF', ''))
end

local function is_allowed(ranges, address)
  for _, range in ipairs(ranges) do
    if #address == #range[1] and address >= range[1] and address <= range[2] then return true end
  end
  return false
end

local function choose_sticky_server(txn, name, path)
  local server = txn.sf:req_cook(name)
  if server:match('^s%x+$') then txn:set_var('txn.server', server) end
  local secure = txn:get_var('txn.scheme') == 'https' and '; Secure' or ''
  txn:set_var('txn.cookie', name)
  txn:set_var('txn.cookie_attributes', 'Path=' .. path .. '; HttpOnly; SameSite=Lax' .. secure)
end

-- Returns the verdict, and the response to send if the verdict is "reply".
local function authorize(txn, policy, added)
  if policy.allow and not is_allowed(policy.allow, client_address(txn)) then return 'forbidden' end
  if policy.origins then
    add_cors_headers(txn, policy, added)
    -- Browsers send no credentials with a preflight request. It never reaches the application.
    if is_preflight(txn) then return 'reply', { status = 200, headers = {}, body = '' } end
  end
  if policy.realm or policy.auth then txn:set_var('txn.waited', 1) end
  local denial = policy.realm and basic_auth(txn, policy, client_address(txn))
  if denial then return 'reply', denial end
  if not policy.auth then return 'pass' end
  return forward_auth(txn, policy, added)
end

-- Returns the same as authorize.
local function rewrite(txn, policy)
  local redirect = (policy.strip or policy.rewrite) and change_path(txn, policy)
  if redirect then return 'reply', redirect end
  if policy.sticky then choose_sticky_server(txn, table.unpack(policy.sticky[1])) end
  for _, header in ipairs(policy.request or {}) do
    txn.http:req_del_header(header[1])
    if header[2] ~= '' and not add_request_header(txn, header[1], header[2]) then return 'too-large' end
  end
  return 'pass'
end

core.register_action('apply_policy', { 'http-req' }, function(txn)
  local policy = find_policy(txn:get_var('txn.route'):match('^[^:]*:[^:]*:[^:]*:([^:]*)'))
  if not policy then return end
  -- The response headers that depend on this request.
  local added = {}
  local verdict, reply = authorize(txn, policy, added)
  if verdict == 'pass' then verdict, reply = rewrite(txn, policy) end
  if verdict == 'pass' and (policy.response or added[1]) then txn:set_var('txn.has_response_headers', 1) end
  txn:set_priv({ policy = policy, reply = reply, added = added })
  txn:set_var('txn.verdict', verdict)
end)

core.register_action('set_response_headers', { 'http-res' }, function(txn)
  for _, header in ipairs(txn:get_priv().policy.response or {}) do
    txn.http:res_del_header(header[1])
    if header[2] ~= '' then txn.http:res_add_header(header[1], header[2]) end
  end
  for _, header in ipairs(txn:get_priv().added) do
    if header.replaces then txn.http:res_del_header(header[1]) end
    txn.http:res_add_header(header[1], header[2])
  end
end)

core.register_service('reply', 'http', function(applet)
  local reply = applet:get_priv().reply
  applet:set_status(reply.status)
  local replaced = {}
  for _, headers in ipairs({ applet:get_priv().added, reply.headers }) do
    for _, header in ipairs(headers) do
      if not replaced[header[1]] then applet:add_header(header[1], header[2]) end
      if header.replaces then replaced[header[1]] = true end
    end
  end
  applet:add_header('content-length', tostring(#reply.body))
  applet:start_response()
  if applet.method ~= 'HEAD' then applet:send(reply.body) end
end)
`
