// Lua: the actions that ../frontend-rules.ts and ../backend-rules.ts call.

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

-- Returns the verdict, and the response to send if it is "reply", or the auth service's if "pass".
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

-- Leaves the request unchanged, so that another policy can still replace this one.
-- "added" has the response headers that depend on this request.
local function decide(txn, policy_id)
  local policy = policy_id and find_policy(policy_id)
  if not policy then return { verdict = policy_id and 'closed' or 'pass' } end
  local added = {}
  local verdict, response = authorize(txn, policy, added)
  if verdict ~= 'pass' then return { verdict = verdict, reply = response, added = added } end
  local redirect, change = path_change(txn, policy)
  if redirect then return { verdict = 'reply', reply = redirect, added = added } end
  return { verdict = 'pass', policy = policy, added = added, change = change, auth_response = response }
end

-- Changes a request that has passed its policy. Returns the final verdict.
local function rewrite(txn, decision)
  local policy, change = decision.policy, decision.change
  if policy.auth and not copy_auth_headers(txn, policy, decision.auth_response) then return 'too-large' end
  if change then
    txn.http:req_set_header(table.unpack(change.header))
    txn.http:req_set_path(change.path)
  end
  if policy.sticky then choose_sticky_server(txn, table.unpack(policy.sticky[1])) end
  for _, header in ipairs(policy.request or {}) do
    txn.http:req_del_header(header[1])
    if header[2] ~= '' and not add_request_header(txn, header[1], header[2]) then return 'too-large' end
  end
  if policy.response or decision.added[1] then txn:set_var('txn.has_response_headers', 1) end
  return 'pass'
end

-- Does all of a request's waiting, before it enters a backend. The request leaves with its route's
-- current record, and with the verdict and the changes of only that record's policy.
core.register_action('admit', { 'http-req' }, function(txn)
  local follow_route = route_follower(txn)
  local decision, is_current
  local may_hold = true
  repeat
    local policy_id = read_route(txn).policy_id
    decision = decide(txn, policy_id)
    -- Rejects the request if the action is aborted from here on.
    txn:set_var('txn.verdict', 'no-task')
    if decision.verdict == 'pass' and may_hold then may_hold = wait_for_server(txn, follow_route) end
    is_current = not txn:get_var('txn.waited') or follow_route()
  until read_route(txn).policy_id == policy_id
  local verdict = decision.verdict
  if txn:get_var('txn.handover') or verdict == 'pass' and not is_current then return end
  if verdict == 'pass' and decision.policy then verdict = rewrite(txn, decision) end
  txn:set_priv(decision)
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
