// Types replies into an interactive command, such as one that prompts for a password.
import { shellQuote } from '../../../runtime/text.ts'

const EXITED = 'the command has exited'

/**
 * Returns a shell command that runs `command` on a pseudo-terminal, and prints its screen without
 * escape sequences.
 * @param replies the line to type at each prompt, in the order of the prompts
 */
export function replying(command: string, replies: Readonly<Record<string, string>>): string {
  const untilShown = (text: string): string =>
    `until grep -qF -e ${shellQuote(text)} -e '${EXITED}' "$screen"; do sleep 0.1; done`
  const typing = Object.entries(replies).map(
    ([prompt, reply]) => `${untilShown(prompt)}; printf '%s\\r' ${shellQuote(reply)}`,
  )
  // The input stays open until the command exits, because `script` can hang when it closes earlier.
  return `(screen=$(mktemp -p ~)
    { ${[...typing, untilShown(EXITED)].join('\n')}; } |
      { script -qefc ${shellQuote(command)} "$screen"; code=$?; echo '${EXITED}' >> "$screen"; exit $code; } |
      sed 's/\\x1b\\[[0-9;]*[A-Za-z]//g'
    code=\${PIPESTATUS[1]}; rm "$screen"; exit $code)`
}
