import { StatusError } from '../../../runtime/errors.ts'
import type { Commands } from '../../tools/commands.ts'

const TIMEOUT_MS = 5_000
/** The `ip` flag that selects which address family to list. */
export type AddressFamilyFlag = '-4' | '-6'
/** The `ip` queries that list devices of every type. */
const ALL_DEVICES = /^(link|addr) show$/

/**
 * Returns the flags for JSON output. Lists of all devices have no details (see links.ts). Counters
 * are left out, because they would make every listing differ from the previous one (see Readings).
 */
function flagsOf(tool: string, queries: readonly string[], family: AddressFamilyFlag): string[] {
  const isBrief = tool === 'ip' && queries.some(query => ALL_DEVICES.test(query))
  return isBrief ? ['-j', family] : ['-j', family, '-d']
}

/**
 * Runs several queries in one batch of `ip` or `bridge`, using a long-running process if one is
 * available.
 * @param queries queries such as `link show`
 * @returns the JSON output of each query
 * @throws StatusError if the tool is missing, hangs or fails
 */
export async function show(
  commands: Commands,
  tool: 'ip' | 'bridge',
  queries: readonly string[],
  family: AddressFamilyFlag = '-4',
): Promise<readonly string[]> {
  const quick = commands.quick ?? commands
  const input = queries.map(query => `${query}\n`).join('')
  const argv = [tool, ...flagsOf(tool, queries, family), '-force', '-batch', '-']
  const { code, stdout } = await quick.run(argv, input, TIMEOUT_MS)
  const outputs = stdout.split('\n').filter(line => line.startsWith('['))
  if (code === 0 && outputs.length === queries.length) return outputs
  // Either the batch failed, or this version of the tool prints nothing for an empty list. Fall
  // back to running the queries separately.
  return Promise.all(queries.map(query => showInNewProcess(commands, tool, query, family)))
}

/**
 * Runs one query in a new process, because a long-running process caches the names of removed
 * devices.
 * @throws the same errors as show()
 */
export async function showInNewProcess(
  commands: Commands,
  tool: 'ip' | 'bridge',
  query: string,
  family: AddressFamilyFlag = '-4',
): Promise<string> {
  const argv = [tool, ...flagsOf(tool, [query], family), ...query.split(' ')]
  const { code, stdout, stderr } = await commands.run(argv, undefined, TIMEOUT_MS)
  if (code === 0) return stdout
  const message = stderr.trim().slice(0, 300)
  throw new StatusError('Internal', `${tool} ${query} failed: ${message}`)
}
