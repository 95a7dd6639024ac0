// Builds every CLI command with its flags, the same way the CLI does, without running any of them.
import type { Command } from 'commander'
import type { CommandContext } from '../../cli/context.ts'
import { paint } from '../../cli/output/color.ts'
import { sanitizingSink } from '../../cli/output/sink.ts'
import { Scope } from '../../cli/scope.ts'
import type { LeafCommand, CommandEntry } from '../../cli/tree/entry.ts'
import { TREE } from '../../cli/tree.ts'
import { daemonCommand } from '../../daemon/config.ts'
import { doctorCommand } from '../../daemon/doctor/command.ts'
import { repairCommand } from '../../daemon/repair/command.ts'
import { systemClock } from '../../runtime/clock.ts'
import { systemRandom } from '../../runtime/random.ts'
import { captured } from '../cli/captured.ts'

/** Commands that the launcher passes to separate programs (deploy/skein). */
const OWN_PROGRAMS: Readonly<Record<string, () => Command>> = {
  doctor: doctorCommand,
  'manager repair': repairCommand,
}

export interface BuiltCommand {
  /** The command path, such as `service create`. */
  readonly path: string
  /**
   * The command's full name and all its aliases, for example `network ls`, `net ls`, `network list`
   * and `net list`.
   */
  readonly spellings: readonly string[]
  readonly entry: LeafCommand
  readonly command: Command
}

/** Returns all commands in the order in which the help lists them. */
export async function builtCommands(): Promise<readonly BuiltCommand[]> {
  const below = TREE.flatMap(entry => leavesOf(entry, []))
  const built = below.map(async place => ({
    ...place,
    command: await buildCommand(place.path, place.entry),
  }))
  const daemon = { name: 'daemon', summary: 'run the node', load: unreached }
  const own = leavesOf(daemon, []).map(place => ({ ...place, command: daemonCommand() }))
  return [...(await Promise.all(built)), ...own]
}

/** @param above the spellings of the entry's group */
function leavesOf(entry: CommandEntry, above: readonly string[]): Omit<BuiltCommand, 'command'>[] {
  const names = [entry.name, ...(entry.aliases ?? [])]
  const spellings =
    above.length === 0 ? names : above.flatMap(group => names.map(name => `${group} ${name}`))
  if ('children' in entry) return entry.children.flatMap(child => leavesOf(child, spellings))
  return [{ path: spellings[0] ?? '', spellings, entry }]
}

export async function buildCommand(path: string, entry: LeafCommand): Promise<Command> {
  const own = OWN_PROGRAMS[path]
  return own ? own() : (await entry.load()).command(unusedContext())
}

const unreached = (): never => {
  throw new Error('commands must not be run with this context')
}

/** Returns a command context that has no access to files, processes or the network. */
export function unusedContext(): CommandContext {
  const { sink } = captured()
  return {
    stdout: sanitizingSink(sink('stdout')),
    stderr: sanitizingSink(sink('stderr')),
    env: {},
    clock: systemClock,
    random: systemRandom,
    interrupt: new AbortController().signal,
    scope: new Scope(systemClock, new AbortController().signal),
    progress: 'plain',
    paint: paint(false),
    version: '0',
    programDir: '',
    readFile: unreached,
    readFileSync: unreached,
    findPath: unreached,
    stdio: process,
    writePrivateFile: unreached,
    runProgram: unreached,
    showProgram: unreached,
    ask: unreached,
    selection: { host: undefined, context: undefined },
    connect: unreached,
    connectTo: unreached,
  }
}
