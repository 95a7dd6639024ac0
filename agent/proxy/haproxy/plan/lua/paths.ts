// Lua: determines the new path of a request, or its redirect.

export const PATHS_LUA = String.raw`
local function is_read(txn) return txn.sf:method() == 'GET' or txn.sf:method() == 'HEAD' end

local function query_of(txn) return txn.sf:pathq():match('%?.*') or '' end

local function redirect_reply(txn, status, target)
  if not is_read(txn) then status = status == 301 and 308 or 307 end
  local site = target:sub(1, 1) == '/' and txn:get_var('txn.scheme') .. '://' .. txn.sf:req_fhdr('host') or ''
  return { status = status, headers = { { 'location', site .. target } }, body = '' }
end

local function strip_prefix(txn, policy, path)
  local position = 1
  -- The length counts decoded bytes, so an escape counts as one.
  for _ = 1, tonumber(policy.strip[1][1]) do position = position + (path:sub(position, position) == '%' and 3 or 1) end
  -- The relative links of a page at /app would lead out of /app/. API clients may not follow redirects.
  if policy.slash and position > #path and is_read(txn) and txn.sf:req_fhdr('accept'):find('text/html', 1, true) then
    return redirect_reply(txn, 302, path .. '/' .. query_of(txn))
  end
  local stripped = path:sub(position):gsub('^/?', '/', 1)
  return nil, { path = stripped, header = { 'x-forwarded-prefix', path:sub(1, position - 1) } }
end

-- Returns a reply if the request is redirected. The second result is any new path, with its header.
local function path_change(txn, policy)
  local path = txn.sf:path()
  for _, rule in ipairs(policy.rewrite or {}) do
    local prefix, exact, target, keeps_rest, status = table.unpack(rule)
    if path:sub(1, #prefix) == prefix and (exact == 'false' or path == prefix) then
      if keeps_rest == 'true' then target = target .. path:sub(#prefix + 1) .. (status == '0' and '' or query_of(txn)) end
      if status ~= '0' then return redirect_reply(txn, tonumber(status), target) end
      return nil, { path = target, header = { 'x-replaced-path', path } }
    end
  end
  if policy.strip then return strip_prefix(txn, policy, path) end
end
`
