// Lua: the actions and the filter that ../unanswered.ts calls.
import { PAGE_FILES } from '../pages.ts'

export const UNANSWERED_LUA = `
local GATEWAY_PAGES = {
  [502] = [[${PAGE_FILES.get('bad-gateway.html')}]],
  [504] = [[${PAGE_FILES.get('timeout.html')}]],
}
local REFUSED_STREAM = 7
local EARLY_RESPONSE_MS = 10000

-- While a condition is waiting, HAProxy 2.6 passes the task's close on to a client that is still
-- sending, ahead of the response. It does not while an action is waiting. The wait is limited,
-- because an action cannot detect an invalid response. After that, only the filter responds.
core.register_action('await_early_response', { 'tcp-res' }, function(txn)
  local left_ms = txn:get_var('txn.sent_ms') + EARLY_RESPONSE_MS - txn.f:date(0, 'ms')
  if txn.f:status() or not txn.res:may_recv() then return act.CONTINUE end
  if left_ms <= 0 then return act.STOP end
  act.wake_time(left_ms)
  return act.YIELD
end)

local function respond_with(txn, status)
  -- An HTTP/2 task guarantees that it has not processed the request. HAProxy 3.0 added this sample.
  if txn.f.bs_rst_code and txn.f:bs_rst_code() == REFUSED_STREAM then return act.CONTINUE end
  -- Only a call without a reply ends the request's analysis, for which the filter would wait.
  -- Each call exits by raising an error, which would leave the filter unfinished.
  pcall(txn.done, txn)
  pcall(txn.done, txn, {
    status = status,
    headers = { ['content-type'] = { 'text/html' }, ['cache-control'] = { 'no-store' } },
    body = GATEWAY_PAGES[status],
  })
  return act.ABORT
end

core.register_action('report_unanswered', { 'tcp-res' }, function(txn, idle_ms)
  -- The client has left, which HAProxy must count as a cancelled request.
  if not txn.req:may_recv() and txn.req:input() + txn.req:output() == 0 then return end
  -- No sample identifies a timeout, and HAProxy's timer uses another clock.
  local waited_ms = txn.f:date(0, 'ms') - txn:get_var('txn.sent_ms')
  return respond_with(txn, waited_ms >= 0.95 * tonumber(idle_ms) and 504 or 502)
end, 1)

local EnsureResponse = { id = 'ensure_response', flags = filter.FLT_CFG_FL_HTX }
EnsureResponse.__index = EnsureResponse

-- By request: the constructor and the converter run in the request's coroutine.
local filters = setmetatable({}, { __mode = 'k' })

-- This must not skip any request. In a backend that declares a filter, HAProxy 3.0 never releases a
-- GET without one if its task resets the connection after a 1xx response.
function EnsureResponse:new()
  local instance = setmetatable({}, EnsureResponse)
  filters[coroutine.running()] = instance
  return instance
end

-- Saves the cost of the callback, for which HAProxy builds a transaction object twice.
core.register_converters('skip_filter', function(value)
  local instance = filters[coroutine.running()]
  if instance then instance.end_analyze = false end
  return value
end)

function EnsureResponse:end_analyze(txn, channel)
  if self.has_ended or not channel:is_resp() then return filter.CONTINUE end
  self.has_ended = true
  -- A response that arrived together with the error is forwarded without running any rule.
  if txn:get_var('txn.has_response') or (txn.f:status() or 0) >= 200 then return filter.CONTINUE end
  -- If the task is still connected, the client has left or stalled, and the task has not failed.
  respond_with(txn, channel:may_recv() and 400 or 502)
  return filter.CONTINUE
end

core.register_filter(EnsureResponse.id, EnsureResponse, function(class) return class end)
`
