// The Lua script for what HAProxy's rules cannot express. It runs on Lua 5.3 and 5.4, and is kept
// in strings so that it is part of the daemon's bundle. Each part may use the parts before it.
// Each thread has its own Lua state, because HAProxy 2.6 creates filters without locking a shared
// one. Limits are shared through "proc" variables, whose updates are not atomic.
import { ACTIONS_LUA } from './actions.ts'
import { BASIC_AUTH_LUA } from './basic-auth.ts'
import { FORWARD_AUTH_LUA } from './forward-auth.ts'
import { CORS_LUA } from './cors.ts'
import { PATHS_LUA } from './paths.ts'
import { POLICIES_LUA } from './policies.ts'
import { RELAY_LUA } from './relay.ts'
import { ROUTES_LUA } from './routes.ts'
import { HOLD_LUA } from './hold.ts'
import { UNANSWERED_LUA } from './unanswered.ts'

let script: string | undefined

export function luaScript(): string {
  script ??= [
    POLICIES_LUA,
    ROUTES_LUA,
    BASIC_AUTH_LUA,
    RELAY_LUA,
    HOLD_LUA,
    FORWARD_AUTH_LUA,
    CORS_LUA,
    PATHS_LUA,
    ACTIONS_LUA,
    UNANSWERED_LUA,
  ].join('')
  return script
}
