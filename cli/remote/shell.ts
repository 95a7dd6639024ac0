// Runs shell scripts as root on this host or, over SSH, on another one.
import { withProgramCheck } from '../../runtime/shell-script.ts'
import { shellQuote } from '../../runtime/text.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'

/** A host on which shell scripts can be run. */
export interface Shell {
  /** The host name to show in messages. */
  readonly name: string
  /** The command and its arguments. The script is appended as the last argument. */
  readonly argv: readonly string[]
}

/**
 * Returns a shell that runs scripts over SSH.
 * @param ssh the ssh command with its options
 * @param target the SSH destination, such as root@10.0.0.4
 */
export function sshTo(ssh: string, target: string): Shell {
  return { name: target, argv: [...ssh.split(' ').filter(Boolean), target] }
}

/** Runs the script in $0 as root. sudo cannot prompt, because standard input carries data. */
const AS_ROOT = `[ "$(id -u)" != 0 ] || exec sh -c "$0"
sudo -n true </dev/null 2>/dev/null && exec sudo -n sh -c "$0"
echo "user $(id -un) is not root and cannot run sudo without a password" >&2; exit 1`
/**
 * Some distributions omit these directories from the PATH of sudo or of SSH commands. The tarball's
 * /usr/local/bin must precede /usr/bin, which may hold an unused npm installation.
 */
const PATH = `case :$PATH: in *:/usr/local/bin:*) ;; *) PATH=/usr/local/bin:$PATH ;; esac
export PATH="$PATH:/usr/local/sbin:/usr/sbin:/sbin"`
/** Makes `skein` use the host's own daemon, even if the user has selected another one. */
const OWN_DAEMON = 'unset SKEIN_HOST; export SKEIN_CONTEXT=default'

/** The values of a script's variables, by name. */
type ScriptVariables = Readonly<Record<string, string>>

/** Returns the command line that runs `script` as root on a host. */
export function asRoot(
  { argv }: Shell,
  script: string,
  variables: ScriptVariables = {},
): readonly [string, ...string[]] {
  const assignments = Object.entries(variables).map(
    ([name, value]) => `${name}=${shellQuote(value)}`,
  )
  const lines = [PATH, OWN_DAEMON, ...assignments, withProgramCheck(script)]
  const [program = 'ssh', ...args] = argv
  return [
    program,
    ...args,
    `sh -c ${shellQuote(withProgramCheck(AS_ROOT))} ${shellQuote(lines.join('\n'))}`,
  ]
}

/**
 * Runs a shell script as root on a host, with its output on this terminal.
 * @throws Failure with the message `failure` if the script fails
 */
export async function runRemoteScript(
  context: CommandContext,
  host: Shell,
  script: string,
  failure: string,
  { input = '', variables }: { readonly input?: string; readonly variables?: ScriptVariables } = {},
): Promise<void> {
  const [program, ...args] = asRoot(host, script, variables)
  try {
    await context.showProgram(program, args, { input })
  } catch (cause) {
    throw new Failure(failure, { why: ['see the output above for details'], cause })
  }
}
