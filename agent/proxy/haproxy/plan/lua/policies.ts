// Lua: reads the policies that ../policy.ts encodes.
import { POLICIES_MAP } from '../names.ts'

export const POLICIES_LUA = String.raw`
local directory = debug.getinfo(1, 'S').source:match('^@(.*)/')
local policy_chunks = Map.new(directory .. '/${POLICIES_MAP}', Map._str)

local function now_ms()
  local now = core.now()
  return now.sec * 1000 + now.usec // 1000
end

-- Keeps at least the most recently used "limit" entries, and at most twice as many.
local function new_cache(limit)
  local recent, older, count = {}, {}, 0
  local cache = {}
  function cache.set(key, value)
    if count >= limit then recent, older, count = {}, recent, 0 end
    recent[key], count = value, count + 1
  end
  function cache.get(key)
    local value = recent[key]
    if value ~= nil then return value end
    value = older[key]
    if value ~= nil then cache.set(key, value) end
    return value
  end
  return cache
end

local BYTE_OF_HEX = {}
for byte = 0, 255 do BYTE_OF_HEX[('%02X'):format(byte)] = string.char(byte) end

-- Returns a table that maps each directive's name to the list of its argument lists.
local function parse_policy(text)
  local policy = {}
  for name, encoded in text:gmatch('(%l+)([^,]*)') do
    local arguments = {}
    for hex in encoded:gmatch(':(%x*)') do
      arguments[#arguments + 1] = hex:gsub('..', BYTE_OF_HEX)
    end
    policy[name] = policy[name] or {}
    table.insert(policy[name], arguments)
  end
  return policy
end

-- The content of an ID never changes, so a cached policy is never stale.
local policies = new_cache(512)

local function find_policy(id)
  local policy = policies.get(id)
  if policy then return policy end
  local chunks = {}
  for index = 1, tonumber(id:match('%d+$')) do
    chunks[index] = policy_chunks:lookup(id .. '.' .. index)
    if not chunks[index] then return nil end
  end
  policy = parse_policy(table.concat(chunks))
  policies.set(id, policy)
  return policy
end
`
