import { usage } from '../failure.ts'

const COMMAND_WORDS = `add apply cancel check config create delete diff disable down enable export
  get help history info inspect list log logs ls now off on plan prune ps remove restart restore rm
  rollback run schedule show start status stop up update validate verify`.split(/\s+/)

/**
 * Keeps a guessed subcommand from being read or written as a file. Every command whose first
 * argument is a file calls this.
 * @param hints what the user may have meant
 * @throws Failure (usage)
 */
export function requireFileName(
  command: string,
  file: string | undefined,
  ...hints: string[]
): void {
  if (file === undefined || !COMMAND_WORDS.includes(file.toLowerCase())) return
  throw usage(
    `"${file}" is not a subcommand of ${command}`,
    ...hints,
    `to use a file with that name: ${command} ./${file}`,
  )
}
