// Lua: finds gRPC server errors in trailers. No rule runs that late, so each error is counted in
// place of the same server's next response (see COUNT_GRPC_ERRORS in ../backend-rules.ts).

/** UNKNOWN, INTERNAL and UNAVAILABLE. */
export const GRPC_SERVER_ERRORS = '2 13 14'

export const GRPC_LUA = `
local GRPC_SERVER_ERRORS = set_of('${GRPC_SERVER_ERRORS}')
-- Many streams can fail at once, which must not condemn a server long after it has recovered.
local MAX_UNCOUNTED = 64
local MAX_BLOCKS = 128
local uncounted = new_cache(4096)

core.register_action('watch_trailers', { 'http-res' }, function(txn)
  local instance = filters[coroutine.running()]
  -- Only these diagnostic samples can read a trailer, and a later version may lack them.
  if not instance or not txn.f.internal_htx_blk_hdrname then return end
  local server = txn.sf:be_name() .. '/' .. txn.sf:srv_name()
  local count = uncounted.get(server) or 0
  if count > 0 then
    uncounted.set(server, count - 1)
    txn:set_var('txn.grpc_failed', 1)
  end
  instance.server = server
  -- Keeps the trailers in the buffer until the callback has run.
  filter.register_data_filter(instance, txn.res)
end)

-- Forwards everything. Without this callback, HAProxy 2.6 never releases the request.
function EnsureResponse:http_payload() end

function EnsureResponse:http_end(txn, message)
  if not self.server or not message:is_resp() then return filter.CONTINUE end
  for block = 0, MAX_BLOCKS do
    if txn.f:internal_htx_blk_hdrname(tostring(block)) == 'grpc-status' then
      if GRPC_SERVER_ERRORS[txn.f:internal_htx_blk_hdrval(tostring(block))] then
        uncounted.set(self.server, math.min(MAX_UNCOUNTED, (uncounted.get(self.server) or 0) + 1))
      end
      break
    end
  end
  return filter.CONTINUE
end
`
