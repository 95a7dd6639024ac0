// Lua: reads the record of a request's route (see ../routes.ts), which can change while it waits.
import { ORIGINS_MAP, ROUTES_MAP } from '../names.ts'

export const ROUTES_LUA = String.raw`
local records = Map.new(directory .. '/${ROUTES_MAP}', Map._beg)
local origins = Map.new(directory .. '/${ORIGINS_MAP}', Map._str)

local function backend_of(record) return record:match('^[^:]*') end

-- Leaves out the origin's creation time, which changes when a standalone container is recreated.
local function stack_and_route(origin) return (origin or ''):match('^([^:]*):([^:]*)') end

-- "policy_id" and "needs_task" are false if the request does not get that far in its backend.
local function read_route(txn)
  local backend, plain, action, policy_id = txn:get_var('txn.route'):match('^([^:]*):([^:]*):([^:]*):([^:]*)')
  local is_served = plain == 'serve' or txn:get_var('txn.scheme') ~= 'http'
  return {
    backend = backend,
    policy_id = is_served and policy_id ~= '-' and policy_id,
    needs_task = is_served and action == 'forward',
  }
end

-- Sends the request to the newest worker, which may be this one, to be routed again.
local function hand_over(txn)
  if txn:get_var('txn.handover') then return end
  txn:set_var('txn.handover', 'successor_' .. txn.sf:so_name())
  -- That worker appends the peer's address again.
  local chain = txn.sf:req_fhdr('x-forwarded-for'):match('^(.*), ')
  txn.http:req_del_header('x-forwarded-for')
  if chain then txn.http:req_add_header('x-forwarded-for', chain) end
end

-- Tries the exact host, its wildcard and any host, as ../frontend-rules.ts does.
local function find_record(txn)
  local host = txn.sf:req_fhdr('host'):match('^[^:]*'):lower()
  host = host:match('^.*[^.]') or ''
  local path = txn:get_var('txn.key'):match('/.*')
  return records:lookup(host .. path) or records:lookup(host:gsub('^[^.]+', '*') .. path) or records:lookup('*' .. path)
end

-- Returns a function that gives the request its route's current record, or returns false if it no
-- longer matches that route. If it matches another route of the same stack, it is handed over,
-- because only the frontend's rules can check that its path is unambiguous.
local function route_follower(txn)
  local origin = origins:lookup(backend_of(txn:get_var('txn.route')))
  local own_stack, own_route = stack_and_route(origin)
  -- For the access log: the backend may belong to another stack by the time the request enters it.
  txn:set_var('txn.origin', origin or '')
  return function()
    local record = find_record(txn)
    local stack, route = stack_and_route(record and origins:lookup(backend_of(record)))
    if not record or stack ~= own_stack then return false end
    if route == own_route then txn:set_var('txn.route', record) else hand_over(txn) end
    return route == own_route
  end
end
`
