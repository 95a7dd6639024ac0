// Attaches this process to a one-off command, starts the command and waits for its result.
import type { Duplex } from 'node:stream'
import { OneOffStage, type OneOffStatus } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { asObject } from '../../runtime/json.ts'
import type { OneOffFollower } from '../../services/one-off/follower.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import type { ContainerClient } from './client.ts'
import { type ExecSessionOptions, type RelayEnd, relayStreams } from './exec-session.ts'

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
  const socket = await attach(session, path, interactive)
  await follower.start()
  const end = await relayUntilEnded(session, path, socket)
  if (end === 'detached') return undefined
  const status = await follower.ended()
  const isWatched = tty || (context.stdio.stdout.isTTY === true && !interactive)
  if (end === 'complete' || isWatched || status.stage === OneOffStage.ONE_OFF_FAILED) return status
  throw new Failure(
    `the command exited with code ${status.exitCode}, but its ${interactive ? 'input and output' : 'output'} may be incomplete`,
    { why: ['the connection to the container was interrupted while the command was running'] },
  )
}

function attach({ client }: OneOffSession, path: string, hasInput: boolean): Promise<Duplex> {
  return client.upgrade(`${path}/attach?stream=1&stdout=1&stderr=1&stdin=${Number(hasInput)}`)
}

/** Attaches again whenever the connection breaks, for example because the leader has changed. */
async function relayUntilEnded(
  session: OneOffSession,
  path: string,
  socket: Duplex,
): Promise<'complete' | 'interrupted' | 'detached'> {
  const { context, client, follower, interactive, tty } = session
  const first = await relay(session, path, socket, { interactive, isFirst: true })
  if (first?.hasDetached) return 'detached'
  let isComplete = first?.hasEndFrame === true
  const unlessEnded = <T>(work: Promise<T>): Promise<T | 'ended'> =>
    Promise.race([follower.ended().then(() => 'ended' as const), work])
  // Without a terminal, the engine closes the command's input together with the first connection.
  const hasInput = interactive && tty
  while ((await unlessEnded(pause(context, REATTACH_MS))) !== 'ended') {
    const inspected = await unlessEnded(client.json('GET', `${path}/json`).catch(() => undefined))
    if (inspected === 'ended') break
    const { Running: isRunning, Error: error } = asObject(inspected?.['State'])
    if (isRunning !== false || error) isComplete = false
    if (isRunning !== true) continue
    const next = await unlessEnded(attach(session, path, hasInput).catch(() => undefined))
    if (!next || next === 'ended') continue
    context.stderr.write('Warning: reconnected to the command; some output may be missing\n')
    const end = await relay(session, path, next, { interactive: hasInput, isFirst: false })
    if (end?.hasDetached) return 'detached'
  }
  return isComplete ? 'complete' : 'interrupted'
}

/** Returns undefined if the connection fails. */
async function relay(
  { context, client, follower, tty }: OneOffSession,
  path: string,
  socket: Duplex,
  { interactive, isFirst }: { readonly interactive: boolean; readonly isFirst: boolean },
): Promise<RelayEnd | undefined> {
  // The stream never ends if its node is lost, or if it was opened after the container had exited.
  const closeIfStuck = async (): Promise<void> => {
    const { stage } = await follower.ended()
    if (isFirst && stage === OneOffStage.ONE_OFF_EXITED) return
    await pause(context, LAST_OUTPUT_MS)
    socket.destroy()
  }
  closeIfStuck().catch(() => socket.destroy())
  return relayStreams(context, client, socket, { interactive, tty, path }).catch(() => undefined)
}

function pause({ scope, clock }: CommandContext, ms: number): Promise<void> {
  return scope.run(signal => sleep(clock, ms, signal))
}
