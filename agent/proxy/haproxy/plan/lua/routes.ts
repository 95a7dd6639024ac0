// Lua: reads the record of a request's route (see ../routes.ts), which can change while it waits.
import { ORIGINS_MAP, ROUTES_MAP } from '../names.ts'

export const ROUTES_LUA = String.raw`
local records = Map.new(directory .. '/${ROUTES_MAP}', Map._beg)
local origins = Map.new(directory .. '/${ORIGINS_MAP}', Map._str)

local function backend_of(record) return record:match('^[^:]*') end

-- Leaves out the origin's creation time, which changes when a standalone container is recreated.
local function stack_and_route(origin) return origin and origin:match('^[^:]*:[^:]*') end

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

-- Returns a function that gives the request its route's current record. That function changes
-- nothing and returns false if the request now matches no route, another one or another stack's.
local function route_follower(txn)
  local origin = origins:lookup(backend_of(txn:get_var('txn.route')))
  -- For the access log: the backend may belong to another stack by the time the request enters it.
  txn:set_var('txn.origin', origin or '')
  return function()
    local record = records:lookup(txn:get_var('txn.key'))
    local current = record and origins:lookup(backend_of(record))
    if not record or stack_and_route(current) ~= stack_and_route(origin) then return false end
    txn:set_var('txn.route', record)
    return true
  end
end
`
