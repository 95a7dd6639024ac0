// Implements the commands that create secrets and configs. Both consist of a name, file contents
// and labels.
import { Command } from 'commander'
import { checkBytes, failFor } from '../../../services/spec/check.ts'
import { encryptionOf } from '../../../services/format/ciphertext.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { pairs } from '../../flags/values.ts'

interface CreateFlags {
  readonly label?: readonly string[]
  readonly templateDriver?: string
}

/**
 * Implements `secret create NAME FILE` (at most 500 KiB) and `config create NAME FILE` (at most
 * 1000 KiB). If FILE is `-`, standard input is read.
 */
export function command(context: CommandContext, kind: 'config' | 'secret'): Command {
  return new Command('create')
    .description(`Create a ${kind} from a file, or from standard input if the file is -`)
    .argument('<name>')
    .argument('<file|->')
    .option('-l, --label <k=v>', 'set a label (repeatable)', collect)
    .option(
      '--template-driver <driver>',
      'template driver; "golang" expands the content as a Go template for each task',
    )
    .action(async (name: string, file: string, flags: CreateFlags) => {
      const data = await context.readFile(file)
      const tool = encryptionOf(data)
      if (tool !== undefined)
        context.stderr.write(
          `Warning: the file is encrypted with ${tool}, and is stored as it is; to store its content, decrypt it first\n`,
        )
      // Check the size in the client, because a much larger file would exceed the request size
      // limit and fail with a less helpful error.
      checkBytes(`${kind}Bytes`, data.length, 'data', failFor(`${kind} ${name}`))
      const annotations = { name, labels: pairs('--label', flags.label) }
      const { templateDriver: driver } = flags
      const spec = {
        annotations,
        data,
        ...(driver !== undefined && { templating: { name: driver } }),
      }
      const { control } = await context.connect()
      const made =
        kind === 'secret'
          ? (await control.createSecret({ spec })).secret
          : (await control.createConfig({ spec })).config
      if (made === null)
        throw new Failure(`unexpected response from the manager: the ${kind} is missing`)
      context.stdout.write(`${made.id}\n`)
    })
}
