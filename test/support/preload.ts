// Loaded before every test.
import { createRequire } from 'node:module'
import * as fc from 'fast-check'

// Property-based tests use a fixed seed, so that a failure is always caused by the current change.
// Set PROPERTY_SEED to `random` or to a number to try other cases. A failing test prints its seed.
const asked = process.env['PROPERTY_SEED'] ?? '1'
if (asked !== 'random') fc.configureGlobal({ seed: Number(asked) })

// To measure coverage, tap loads its hooks into every Node process that a test starts, even if the
// process has different NODE_OPTIONS. A daemon then takes three times as long to start.
interface SpawnHooks {
  readonly removeAllListeners: () => void
}
const hooks = createRequire(import.meta.url)('process-on-spawn') as SpawnHooks
hooks.removeAllListeners()
process.env['NODE_OPTIONS'] = (process.env['NODE_OPTIONS'] ?? '').replace(
  /"?--import=\S*@tapjs\S*/,
  '',
)
