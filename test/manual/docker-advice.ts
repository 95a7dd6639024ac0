// The docker commands that Skein's messages suggest, with the syntax from `docker COMMAND --help`.
import { isArgument, wordsOf } from './advice.ts'

interface DockerCommand {
  /** Number of required arguments. */
  readonly needs: number
  /** The flags that appear in messages. Their values count as arguments. */
  readonly flags: readonly string[]
}

const PLAIN: DockerCommand = { needs: 0, flags: [] }
const COMMANDS: Readonly<Record<string, DockerCommand>> = {
  compose: PLAIN,
  export: { needs: 1, flags: [] },
  inspect: { needs: 1, flags: [] },
  load: { needs: 0, flags: ['-q', '-i'] },
  login: PLAIN,
  ps: { needs: 0, flags: ['-a', '-q', '--filter'] },
  pull: { needs: 1, flags: [] },
  rename: { needs: 2, flags: [] },
  'buildx build': { needs: 1, flags: [] },
  restart: { needs: 1, flags: [] },
  rm: { needs: 1, flags: [] },
  run: { needs: 1, flags: [] },
  save: { needs: 1, flags: [] },
  tag: { needs: 2, flags: [] },
  start: { needs: 1, flags: [] },
  'network create': { needs: 1, flags: ['--config-only'] },
  'network inspect': { needs: 1, flags: [] },
  'network ls': { needs: 0, flags: ['--filter', '--format'] },
  'network rm': { needs: 1, flags: [] },
  'container inspect': { needs: 1, flags: [] },
  'context create': { needs: 1, flags: ['--docker'] },
  'context use': { needs: 1, flags: [] },
  'service ps': { needs: 1, flags: ['--no-trunc'] },
  'stack deploy': { needs: 1, flags: [] },
  'stack rm': { needs: 1, flags: [] },
  'swarm init': PLAIN,
  'swarm join': { needs: 1, flags: [] },
  'swarm leave': PLAIN,
  'swarm unlock': PLAIN,
  'system df': PLAIN,
}

/**
 * Returns the reason that the docker command at the start of `text` cannot run as printed, or
 * undefined if it can. A bare command name, as in "log in with docker login", only has to exist.
 */
export function dockerFaultIn(text: string): string | undefined {
  const [, ...words] = wordsOf(text)
  if (words[0] === '-H') words.splice(0, 2)
  if (words.length === 0) return undefined
  const name = [words.slice(0, 2).join(' '), words[0] ?? ''].find(each => each in COMMANDS)
  const command = COMMANDS[name ?? '']
  if (name === undefined || !command)
    return `the table has no docker ${words.slice(0, 2).join(' ')}`
  const left = words.slice(name.split(' ').length)
  const end = left.findIndex(word => !word.startsWith('-') && !isArgument(word))
  const typed = end < 0 ? left : left.slice(0, end)
  const flags = typed.filter(word => word.startsWith('-'))
  const unknown = flags.find(flag => !command.flags.includes(flag))
  if (unknown !== undefined) return `the table has no flag ${unknown} of docker ${name}`
  const given = typed.length - flags.length
  return typed.length > 0 && given < command.needs
    ? `docker ${name} needs ${command.needs} arguments, not ${given}`
    : undefined
}
