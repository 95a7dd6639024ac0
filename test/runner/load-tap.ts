// Loads tap for a process of unit tests, without its tracking of asynchronous resources. tap records
// every promise to find the test that caused an uncaught error, which takes a third of the CPU time
// of tests under virtual time. Tests run one at a time, so the running test gets the error instead.
import asyncHooks from 'node:async_hooks'
import { syncBuiltinESMExports } from 'node:module'
import type { TAP, Test } from 'tap'

/** Must be called before anything else imports tap. */
export async function loadTap(): Promise<TAP> {
  const { createHook } = asyncHooks
  // tap creates its hook again whenever the tracking restarts. Other callers are not affected.
  asyncHooks.createHook = callbacks =>
    createHook(new Error().stack?.includes('async-hook-domain') ? {} : callbacks)
  syncBuiltinESMExports()
  const { default: root } = await import('tap')
  // Node reports unhandled rejections here too.
  process.on('uncaughtException', error => runningTest(root).threw(error))
  return root
}

function runningTest(test: Pick<Test, 'activeSubtests' | 'threw'>): Pick<Test, 'threw'> {
  const [inner] = test.activeSubtests
  return inner === undefined ? test : runningTest(inner as Test)
}
