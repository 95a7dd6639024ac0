// Reads a server's SSH host keys, and generates and checks deploy keys.
import type { GitRunner } from '../../manager/git/runner.ts'
import { joinAddress } from '../../runtime/address.ts'
import { StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { requirePrograms } from './mounts.ts'
import { type SandboxDeps, runSandboxed } from './sandbox.ts'

const GENERATE = "ssh-keygen -q -t ed25519 -N '' -C skein -f /tmp/key && cat /tmp/key"

/** @throws StatusError Unavailable if the server presents no key */
export async function scanHostKeys(
  deps: SandboxDeps,
  host: string,
  port: number,
): Promise<readonly string[]> {
  const { stdout } = await runSandboxed(deps, {
    title: 'reading the host keys',
    limitMs: deps.limits.queryMs,
    argv: ['ssh-keyscan', '-T', '5', '-p', String(port), '--', host],
    programs: requirePrograms('ssh-keyscan'),
  })
  const keys = [...stdout.matchAll(/^[^#\s]+ (\S+ \S+)$/gm)].map(([, key = '']) => key)
  if (keys.length > 0) return [...new Set(keys)].toSorted()
  throw new StatusError(
    'Unavailable',
    `cannot read the SSH host key of ${joinAddress(host, port)}: the server is unreachable from the leader, or is not an SSH server`,
  )
}

/** @throws StatusError InvalidArgument if the key is not valid or has a passphrase */
export async function keyPair(deps: SandboxDeps, given: string): ReturnType<GitRunner['keyPair']> {
  const common = {
    title: 'ssh-keygen',
    limitMs: deps.limits.queryMs,
    programs: requirePrograms('ssh-keygen'),
  }
  const generate = async (): Promise<string> => {
    const result = await runSandboxed(deps, { ...common, argv: shellCommand(GENERATE) })
    if (result.isSuccess) return result.stdout
    throw new StatusError('Internal', `cannot generate an SSH key: ${result.stderr.trim()}`)
  }
  const text = given || (await generate())
  const privateKey = `${text.trim().replaceAll('\r\n', '\n')}\n`
  const { isSuccess, stdout, stderr } = await runSandboxed(deps, {
    ...common,
    argv: ['ssh-keygen', '-y', '-P', '', '-f', '/etc/git/key'],
    files: { '/etc/git/key': privateKey },
  })
  if (isSuccess) return { privateKey, publicKey: stdout.trim() }
  throw new StatusError(
    'InvalidArgument',
    stderr.includes('passphrase')
      ? 'the SSH key has a passphrase; use a key without one'
      : 'the SSH key is not a private key in OpenSSH or PEM format',
  )
}
