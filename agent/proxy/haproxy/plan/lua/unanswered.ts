// Lua: the action that ../unanswered.ts calls.
import { PAGE_FILES } from '../pages.ts'

export const UNANSWERED_LUA = `
local GATEWAY_PAGES = {
  [502] = [[${PAGE_FILES.get('bad-gateway.html')}]],
  [504] = [[${PAGE_FILES.get('timeout.html')}]],
}
local REFUSED_STREAM = 7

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
