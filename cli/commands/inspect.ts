import { Command } from 'commander'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { renderObjects } from '../output/object.ts'
import { inspectFormatOption } from '../output/report.ts'

interface InspectFlags {
  readonly format?: string
  readonly pretty?: boolean
}

export interface Inspection<T> {
  readonly kind: string
  /** Help text for the argument. Defaults to "names or IDs". */
  readonly argumentHelp?: string
  readonly get: (api: Api, reference: string) => Promise<T>
  /** Converts the object to the Docker API format. */
  readonly json: (object: T) => object
  readonly pretty: (
    objects: readonly T[],
    api: Api,
  ) => readonly string[] | Promise<readonly string[]>
}

/** Builds an `inspect` command that prints JSON, a Go template or human-readable text. */
export function inspectCommand<T>(context: CommandContext, inspection: Inspection<T>): Command {
  const { kind, argumentHelp = 'names or IDs', get, json, pretty } = inspection
  return new Command('inspect')
    .description(`Display detailed information on one or more ${kind}s`)
    .argument(`<${kind}...>`, argumentHelp)
    .addOption(inspectFormatOption())
    .option('--pretty', 'print the information in a human-readable format')
    .action(async (references: readonly string[], flags: InspectFlags) => {
      const api = await context.connect()
      const objects = []
      for (const reference of references) objects.push(await get(api, reference))
      context.stdout.write(
        flags.pretty === true
          ? (await pretty(objects, api)).join('\n')
          : renderObjects(objects.map(json), flags.format),
      )
    })
}
