// Lists the current command-line interface: every command, alias and flag, including hidden flags.
import type { Command } from 'commander'
import { programFor } from '../../cli/program.ts'
import type { CommandGroup, LeafCommand } from '../../cli/tree/entry.ts'
import { TREE } from '../../cli/tree.ts'
import { daemonCommand } from '../../daemon/config.ts'
import { doctorCommand } from '../../daemon/doctor/command.ts'
import { buildCommand, unusedContext } from '../support/built-commands.ts'

/** Returns sorted lines such as `skein service ls` and `skein service ls --quiet`. */
export async function surface(): Promise<readonly string[]> {
  const { program } = await programFor(unusedContext(), [])
  const below = await Promise.all(TREE.map(entry => linesOf('skein', '', entry)))
  const lines = [...flagsOf('skein', program), ...below.flat(), 'skein daemon']
  lines.push(
    ...flagsOf('skein daemon', daemonCommand()),
    ...flagsOf('skein doctor', doctorCommand()),
  )
  return [...new Set(lines)].toSorted()
}

/** @param group the canonical name of the command group, even when `above` contains an alias */
async function linesOf(
  above: string,
  group: string,
  entry: LeafCommand | CommandGroup,
): Promise<readonly string[]> {
  const lines = [entry.name, ...(entry.aliases ?? [])].map(async name => {
    const path = `${above} ${name}`
    if ('children' in entry) {
      const below = await Promise.all(
        entry.children.map(child => linesOf(path, `${group} ${entry.name}`.trim(), child)),
      )
      return [path, `${path} --help`, ...below.flat()]
    }
    return [path, ...flagsOf(path, await buildCommand(`${group} ${entry.name}`.trim(), entry))]
  })
  return (await Promise.all(lines)).flat()
}

function flagsOf(path: string, command: Command): readonly string[] {
  const flags = command.options.flatMap(({ long }) => long ?? [])
  return [...flags, '--help'].map(flag => `${path} ${flag}`)
}
