// Follows a sealed copy, which the leader prepares and deploys, until its services are up.
import type { Stack, StackClone } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { cloneProgress, timeText } from '../../services/format/clone.ts'
import { cloneFailure } from '../../services/stack/clone-failure.ts'
import { throwLast } from '../commands/each.ts'
import { countdown, failuresOfAll, timeoutOf, type WaitFlags } from '../commands/wait.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { elapsedText } from '../output/ago.ts'
import { withDisplay } from '../output/progress.ts'
import { withBlockedMerged } from '../wait/blocked.ts'
import { type OperationState, waitForOperation } from '../wait/operation.ts'
import { deployedState } from './data-rollback.ts'

interface BegunClone {
  readonly name: string
  /** See CloneStackResponse.id. */
  readonly id: string
}

/** @throws Failure if the copy could not be made, or one of its services has failed */
export async function followClone(
  context: CommandContext,
  api: Api,
  begun: BegunClone,
  flags: WaitFlags,
): Promise<void> {
  const { name } = begun
  const left = countdown(context, flags)
  const remove = `skein stack rm ${shellQuote(name)}`
  const operation = {
    name,
    continues: `${name} is still being copied`,
    next: ['skein stack ls', remove],
    poll: preparationPoll(api, begun),
  }
  const { source, dataAtMs, pausedMs } = await withDisplay(context, flags, display =>
    waitForOperation(context, operation, { display, timeoutMs: timeoutOf(left()) }),
  )
  const pause = pausedMs ? `; ${source} was paused for ${elapsedText(pausedMs)}` : ''
  context.stdout.write(`Copied the data as of ${timeText(dataAtMs)}${pause}\n`)
  const { services } = await deployedState(api, name, { steps: [] }, 0)
  const failures = [...(await failuresOfAll(context, api, services, left(), 'create')).values()]
  if (failures.length > 0) {
    const next = [`skein stack ps ${shellQuote(name)}`, remove]
    const message = `${name} has its data, but not all of its services are up`
    const { exit } = failures.at(-1) as Failure
    throwLast(context, [...withBlockedMerged(failures), new Failure(message, { exit, next })])
  }
  context.stdout.write(`${name} is up, and sealed. To remove it with its data, run: ${remove}\n`)
}

function preparationPoll(api: Api, begun: BegunClone): () => Promise<OperationState<StackClone>> {
  return async () => {
    const { stacks } = await api.control.listStacks({})
    const stack = stacks.find(each => each.stack?.clone?.id === begun.id)?.stack
    if (!stack?.clone || stack.removing) throw await failureOf(api, begun, stack)
    return stack.clone.preparation ? { note: cloneProgress(stack.clone) } : { result: stack.clone }
  }
}

async function failureOf(
  api: Api,
  { name, id }: BegunClone,
  stack: Stack | null | undefined,
): Promise<Failure> {
  const error = stack ? stack.clone?.error : await cloneFailure(api.control, id)
  return new Failure(`could not make the copy ${name}; nothing of it is kept`, {
    why: [error || `stack ${name} was removed`],
  })
}
