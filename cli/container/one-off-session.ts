// Attaches this process to a one-off command, starts the command and waits for its result.
import type { Duplex } from 'node:stream'
import { OneOffStage, type OneOffStatus } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { asObject } from '../../runtime/json.ts'
import type { OneOffFollower } from '../../services/one-off/follower.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import type { ContainerClient } from './client.ts'
import { type ExecSessionOptions, relayStreams } from './exec-session.ts'

const REATTACH_MS = 250
/** How long to wait for the remaining output of a command that was stopped or lost. */
const LAST_OUTPUT_MS = 1_000

export interface OneOffSession extends ExecSessionOptions {
  readonly context: CommandContext
  readonly client: ContainerClient
  readonly follower: OneOffFollower
}

/**
 * @returns the command's final status, or undefined if the user typed the detach keys
 * @throws Failure if a pipe or file may have missed some of the data
 */
export async function attachAndRun(session: OneOffSession): Promise<OneOffStatus | undefined> {
  const { context, follower, interactive, tty } = session
  const ready = await follower.reached(OneOffStage.ONE_OFF_READY)
  if (ready.stage > OneOffStage.ONE_OFF_RUNNING) return ready
  const path = `/containers/${ready.containerId}`
  const socket = await follower.retrying(() => attach(session, path, interactive))
  await follower.start()
  const end = await Promise.race([relayUntilExit(session, path, socket), failure(session)])
  if (end === 'detached') return undefined
  const status = await follower.ended()
  const isWatched = tty || (context.stdio.stdout.isTTY === true && !interactive)
  if (end === 'complete' || isWatched || status.stage === OneOffStage.ONE_OFF_FAILED) return status
  throw new Failure(
    `the command exited with code ${status.exitCode}, but its ${interactive ? 'input and output' : 'output'} may be incomplete`,
    { why: ['the connection to the container was interrupted while the command was running'] },
  )
}

/** Resolves only if the command fails, because the stream from a lost node may never end. */
async function failure({ context, follower }: OneOffSession): Promise<'failed'> {
  const { stage } = await follower.ended()
  if (stage !== OneOffStage.ONE_OFF_FAILED) return new Promise(() => undefined)
  await context.scope.run(signal => sleep(context.clock, LAST_OUTPUT_MS, signal))
  return 'failed'
}

function attach({ client }: OneOffSession, path: string, hasInput: boolean): Promise<Duplex> {
  return client.upgrade(`${path}/attach?stream=1&stdout=1&stderr=1&stdin=${Number(hasInput)}`)
}

/** Attaches again whenever the connection breaks, for example because the leader has changed. */
async function relayUntilExit(
  session: OneOffSession,
  path: string,
  first: Duplex,
): Promise<'complete' | 'interrupted' | 'detached'> {
  const { context, client, follower, tty } = session
  const isRunning = async (): Promise<boolean> => {
    const { State: state } = await follower.retrying(() => client.json('GET', `${path}/json`))
    const { Status: status, Error: error } = asObject(state)
    return status === 'created' ? !error : status === 'running' || status === 'paused'
  }
  for (let socket = first; ; ) {
    // Without a terminal, the engine closes the command's input together with the first connection.
    const interactive = session.interactive && (tty || socket === first)
    const end = await relayStreams(context, client, socket, { interactive, tty, path }).catch(
      () => undefined,
    )
    if (end?.hasDetached) return 'detached'
    const isComplete = socket === first && (tty || end?.hasEndFrame === true)
    if (!(await isRunning())) return isComplete ? 'complete' : 'interrupted'
    await context.scope.run(signal => sleep(context.clock, REATTACH_MS, signal))
    socket = await follower.retrying(() => attach(session, path, session.interactive && tty))
    // The engine would keep this connection open for the container's next start.
    if (!(await isRunning())) return 'interrupted'
    context.stderr.write('Warning: reconnected to the command; some output may be missing\n')
  }
}
