// Lua: cross-origin resource sharing.

export const CORS_LUA = String.raw`
local function is_preflight(txn)
  return txn.sf:method() == 'OPTIONS' and txn.f:req_fhdr('origin') and txn.f:req_fhdr('access-control-request-method')
end

-- Appends the CORS headers for this request's response to "added".
local function add_cors_headers(txn, policy, added)
  local origin = txn.sf:req_fhdr('origin')
  table.insert(added, { 'vary', 'Origin' })
  for _, allowed in ipairs(policy.origins[1]) do
    if allowed == '*' or allowed == origin then
      table.insert(added, { 'access-control-allow-origin', allowed, replaces = true })
      break
    end
  end
  for _, header in ipairs(is_preflight(txn) and policy.preflight or policy.cors) do
    if header[2] ~= '' then table.insert(added, { header[1], header[2], replaces = true }) end
  end
  if not is_preflight(txn) then return end
  -- Traefik users often set some of the CORS headers as custom response headers.
  for _, header in ipairs(policy.response or {}) do
    if header[1]:match('^access%-control%-') and header[2] ~= '' then
      table.insert(added, { header[1], header[2], replaces = true })
    end
  end
end
`
