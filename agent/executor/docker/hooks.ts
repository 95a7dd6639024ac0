import type { ContainerSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { splitFrames } from '../../../services/docker/output-frames.ts'
import { type Engine, get, post } from './engine.ts'

export type Hook = ContainerSpec['postStart'][number]

/** Maximum length of the output that is included in the error for a failed hook. */
const OUTPUT_MAX = 500

/**
 * Runs hook commands sequentially in a running container.
 * @param kind the hook type to show in messages, such as `post_start`
 * @throws StatusError FailedPrecondition with the exit code and last output of the first command
 * that fails; Cancelled if `signal` aborts
 */
export async function runHooks(
  engine: Engine,
  containerName: string,
  kind: string,
  hooks: readonly Hook[],
  signal: AbortSignal,
): Promise<void> {
  for (const [at, hook] of hooks.entries()) {
    const { exitCode, output } = await execute(engine, containerName, hook, signal)
    signal.throwIfAborted()
    if (!exitCode) continue
    const shown = output === '' ? '' : `: ${output}`
    const what = `${kind} command ${at + 1} exited with code ${exitCode}${shown}`
    throw new StatusError('FailedPrecondition', what)
  }
}

/** Whether a command exits with code 0 in a running container. */
export async function succeeds(
  engine: Engine,
  containerName: string,
  command: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const hook = { command, user: '', privileged: false, dir: '', env: [] }
  const { exitCode } = await execute(engine, containerName, hook, signal)
  signal.throwIfAborted()
  return exitCode === 0
}

async function execute(
  engine: Engine,
  containerName: string,
  { command, user, privileged, dir, env }: Hook,
  signal: AbortSignal,
): Promise<{ readonly exitCode: number | null; readonly output: string }> {
  const body = {
    Cmd: command,
    AttachStdout: true,
    AttachStderr: true,
    Privileged: privileged,
    ...(user !== '' && { User: user }),
    ...(dir !== '' && { WorkingDir: dir }),
    ...(env.length > 0 && { Env: env }),
  }
  const path = `/containers/${encodeURIComponent(containerName)}/exec`
  const { Id: id } = await engine.call<{ readonly Id: string }>(post('create exec', path, { body }))
  const attached = { body: { Detach: false, Tty: false }, signal }
  const stream = await engine.stream(post('start exec', `/exec/${id}/start`, attached))
  let output = ''
  const decoder = new TextDecoder()
  try {
    for await (const { data } of splitFrames(stream, false))
      output = (output + decoder.decode(data)).slice(-OUTPUT_MAX)
  } finally {
    stream.destroy()
  }
  const { ExitCode: exitCode } = await engine.call<{ readonly ExitCode: number | null }>(
    get('inspect exec', `/exec/${id}/json`),
  )
  return { exitCode, output: output.trim() }
}
