// Loads tap for a test process, with tap's async resource tracking disabled. tap normally
// records every promise so that it can find the test that caused an uncaught error. In tests that
// use virtual time, this tracking takes a third of the CPU time. Instead, an uncaught error is
// attributed to the running test, or to the first of several.
import asyncHooks, { type AsyncHook } from 'node:async_hooks'
import { syncBuiltinESMExports } from 'node:module'
import type { TAP, Test } from 'tap'

/** A no-op hook. Enabling a real hook slows promises down even if it has no callbacks. */
const NO_HOOK: AsyncHook = { enable: () => NO_HOOK, disable: () => NO_HOOK }

/** Loads tap. Must be called before any other module imports tap. */
export async function loadTap(): Promise<TAP> {
  const { createHook } = asyncHooks
  // tap recreates its async hook whenever it restarts tracking. Other callers of createHook are not
  // affected.
  asyncHooks.createHook = callbacks =>
    new Error().stack?.includes('async-hook-domain') ? NO_HOOK : createHook(callbacks)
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
