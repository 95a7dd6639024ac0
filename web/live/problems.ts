// Polls the problems, which the manager derives from more than the change stream contains.
import { equal } from '../../runtime/equal.ts'
import { messageOf } from '../../runtime/errors.ts'
import { control } from './call.ts'
import { copyProblems, problems, problemsError } from './store.ts'

const PAUSE_MS = 2_000
const PAUSE_MAX_MS = 10_000
/** In a large cluster, this limits the share of the manager's time that one page uses. */
const PAUSE_PER_RESPONSE_TIME = 20

/** @returns the pause until the next request */
export async function loadProblems(): Promise<number> {
  const startMs = performance.now()
  try {
    const response = await control.listProblems({})
    if (!equal(response.problems, problems.peek())) problems.value = response.problems
    if (!equal(response.copyProblems, copyProblems.peek()))
      copyProblems.value = response.copyProblems
    problemsError.value = ''
  } catch (thrown) {
    problemsError.value = messageOf(thrown)
  }
  const pauseMs = PAUSE_PER_RESPONSE_TIME * (performance.now() - startMs)
  return Math.min(PAUSE_MAX_MS, Math.max(PAUSE_MS, pauseMs))
}
