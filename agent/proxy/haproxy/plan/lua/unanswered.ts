// Lua: the actions that ../unanswered.ts calls.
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
-- because an action cannot detect an invalid response.
core.register_action('await_early_response', { 'tcp-res' }, function(txn)
  local left_ms = txn:get_var('txn.sent_ms') + EARLY_RESPONSE_MS - txn.f:date(0, 'ms')
  if left_ms <= 0 or txn.f:status() or not txn.res:may_recv() then return act.CONTINUE end
  act.wake_time(left_ms)
  return act.YIELD
end)

core.register_action('report_unanswered', { 'tcp-res' }, function(txn, idle_ms)
  -- The client has left, which HAProxy must count as a cancelled request.
  if not txn.req:may_recv() and txn.req:input() + txn.req:output() == 0 then return end
  -- An HTTP/2 task guarantees that it has not processed the request. HAProxy 3.0 added this sample.
  if txn.f.bs_rst_code and txn.f:bs_rst_code() == REFUSED_STREAM then return end
  -- No sample identifies a timeout, and HAProxy's timer uses another clock.
  local waited_ms = txn.f:date(0, 'ms') - txn:get_var('txn.sent_ms')
  local status = waited_ms >= 0.95 * tonumber(idle_ms) and 504 or 502
  txn:done({
    status = status,
    headers = { ['content-type'] = { 'text/html' }, ['cache-control'] = { 'no-store' } },
    body = GATEWAY_PAGES[status],
  })
end, 1)
`
