// Runs the copier (daemon/copy-files.ts), which does all of a pass's work on single files. As a
// separate process, it can use blocking system calls, which cost a fraction of asynchronous ones,
// and it has the priority of the other tools.
import { resolve } from 'node:path'
import type { PathScope } from '../../../proto/index.ts'
import { tryParseJson } from '../../../runtime/json.ts'
import type { Situation } from './changes.ts'
import { type CopyPass, type LocalCopyDeps, runScript } from './tools.ts'

/** The copier must not outlive the daemon, whose successor may write to the same destination. */
const START = `unset NODE_OPTIONS NODE_EXTRA_CA_CERTS
setpriv --pdeathsig KILL true 2>/dev/null && set -- setpriv --pdeathsig KILL "$@"
exec "$@"`
const NODE_FLAGS = ['--max-semi-space-size=4', '--v8-pool-size=1']

/** The copier's standard input, as JSON. */
export interface CopierJob {
  readonly source: string
  readonly destination: string
  /** A directory for unfinished files, on the destination's file system. */
  readonly staging: string
  /** The file in which listTree() has listed the source. */
  readonly listing: string
  /** The file in which the last pass lists the entries that rsync has to finish. */
  readonly names: string
  readonly scope: PathScope | undefined
  /** What the destination contains, according to the previous pass or to listTree(). */
  readonly copies: Pick<CopierResult, 'stamps'> | { readonly listing: string }
  readonly situation: Situation
}

export interface CopierResult {
  /** The compressed list of the source's entries, in the versions that have been copied. */
  readonly stamps: string
  /** The size of the source's files, without their holes. */
  readonly bytes: number
}

/** One line of the copier's standard output, as JSON. The result is the last. */
export type CopierMessage = { readonly copiedBytes: number } | CopierResult

/** @param onCopied receives the size of each batch of files */
export async function runCopier(
  deps: LocalCopyDeps,
  pass: CopyPass,
  job: CopierJob,
  onCopied: (bytes: number) => void,
): Promise<CopierResult> {
  const file = import.meta.url.endsWith('.ts') ? '../../../daemon/copy-files.ts' : 'copy-files.cjs'
  const argv = [process.execPath, ...NODE_FLAGS, resolve(import.meta.dirname, file)]
  let result: CopierResult | undefined
  let rest = ''
  const onOutput = (chunk: Buffer): void => {
    const [first = '', ...others] = chunk.toString('latin1').split('\n')
    const lines = [rest + first, ...others]
    rest = lines.pop() ?? ''
    for (const line of lines) {
      const message = tryParseJson(line) as CopierMessage | undefined
      if (message && 'copiedBytes' in message) onCopied(message.copiedBytes)
      else result = message
    }
  }
  await runScript(deps, pass, [START, ...argv], onOutput, JSON.stringify(job))
  if (!result) throw new Error('the copier exited without a result')
  return result
}
