import type { CommandContext } from '../context.ts'
import { envEntries } from '../flags/values.ts'
import type { Flags } from '../spec/flags.ts'
import { SopsDecryptor } from '../stack/sops.ts'

/** Collects the environment variables from --env and --env-file. */
export async function readEnv(context: CommandContext, flags: Flags): Promise<readonly string[]> {
  const decryptor = new SopsDecryptor(context)
  const files = []
  for (const name of flags.list('envFile')) {
    const bytes = decryptor.decrypt(name, await context.readFile(name))
    files.push({ name, text: Buffer.from(bytes).toString('utf8') })
  }
  return envEntries(flags.added('env'), files, context.env, context.stderr)
}
