// Lua: the filter of ../upload-relay.ts. It is a separate script with a state for each thread,
// because HAProxy 2.6 creates filters without locking the shared state.
import { PAGE_FILES } from '../pages.ts'

export const UPLOAD_FILTER_LUA = `
local EnsureResponse = { id = 'ensure_response', flags = filter.FLT_CFG_FL_HTX }
EnsureResponse.__index = EnsureResponse

function EnsureResponse:new()
  return setmetatable({}, EnsureResponse)
end

function EnsureResponse:end_analyze(txn, channel)
  if self.has_ended or not channel:is_resp() then return filter.CONTINUE end
  self.has_ended = true
  -- A response that arrived together with the error is forwarded without running any rule.
  if txn:get_var('txn.has_response') or (txn.f:status() or 0) >= 200 then return filter.CONTINUE end
  txn:done({
    status = 502,
    headers = { ['content-type'] = { 'text/html' }, ['cache-control'] = { 'no-store' } },
    body = [[${PAGE_FILES.get('bad-gateway.html')}]],
  })
end

core.register_filter(EnsureResponse.id, EnsureResponse, function(class) return class end)
`
