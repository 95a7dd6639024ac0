// Runs the `git` commands that connect to a server, and explains their failures.
import type { GitRemote } from '../../manager/git/runner.ts'
import { type Code, StatusError } from '../../runtime/errors.ts'
import { parseGitUrl } from '../../services/git/url.ts'
import { findProgram, requirePrograms } from './mounts.ts'
import { type SandboxDeps, type SandboxRun, runSandboxed } from './sandbox.ts'
import { scrubber } from './scrub.ts'

const PROXY_VARIABLES = ['HTTPS_PROXY', 'https_proxy', 'NO_PROXY', 'no_proxy']
/** GitHub, Gitea and GitLab accept an access token with any user name. */
const TOKEN_USER = 'x-access-token'
const DETAIL_CHARACTERS = 300

const GIT_CONFIG = `[protocol]
allow = never
[protocol "https"]
allow = always
[protocol "ssh"]
allow = always
[core]
hooksPath = /dev/null
[fetch]
# Keeps the fetched objects in one file, to which the size limit applies.
unpackLimit = 1
[maintenance]
auto = false
[pack]
threads = 1
[lfs "transfer"]
maxRetries = 2
`

const SSH_CONFIG = `BatchMode yes
ConnectTimeout 15
ServerAliveInterval 15
IdentitiesOnly yes
IdentityFile /etc/git/key
PreferredAuthentications publickey
StrictHostKeyChecking yes
CheckHostIP no
HostKeyAlias pinned
GlobalKnownHostsFile /etc/git/known_hosts
UserKnownHostsFile /dev/null
`

/** Git has no exit codes for these causes. It runs without a locale, so it writes English. */
const CAUSES: readonly (readonly [RegExp, Code, string])[] = [
  [
    /Host key verification failed|no matching host key type/,
    'FailedPrecondition',
    "the server's SSH host key has changed; if you expected this, pin the new key with --host-key",
  ],
  [
    /certificate verification failed|SSL certificate problem|certificate subject name|x509: /,
    'FailedPrecondition',
    "the server's certificate is not trusted; for a private CA, give its root with --ca-file",
  ],
  [
    /Authentication failed|could not read (Username|Password)|Permission denied \(|error: 40[13]|Authorization error|credentials for .* not found/,
    'FailedPrecondition',
    "authentication failed; check that the link's token or deploy key can read the repository",
  ],
  [/couldn't find remote ref/, 'NotFound', 'the branch does not exist'],
  [/not our ref/, 'NotFound', 'the commit does not exist'],
  [/^\[\w{64}\] /, 'NotFound', 'the server did not send an LFS object'],
  [/request for unadvertised object/, 'Unimplemented', 'the server sends only branches and tags'],
  [
    /repository.* not found|not appear to be a git repository|Cannot find repository/i,
    'NotFound',
    "the repository does not exist, or the link's credentials cannot read it",
  ],
  [
    /resolve (host|proxy)|Failed to connect|connect to host|timed out|Connection (reset|closed)|recv error|Empty reply|unexpected eof|error: 5\d\d/,
    'Unavailable',
    'the server is unreachable',
  ],
]

export type GitRun = Omit<SandboxRun, 'programs' | 'files' | 'env'>

/** Returns the settings of a sandbox in which `git` has no credentials. */
export function gitSandbox(): Required<Pick<SandboxRun, 'programs' | 'files' | 'env'>> {
  return {
    programs: { ...requirePrograms('git'), 'git-lfs': findProgram('git-lfs') },
    files: { '/etc/git/config': GIT_CONFIG },
    env: { GIT_CONFIG_SYSTEM: '/etc/git/config', GIT_TERMINAL_PROMPT: '0' },
  }
}

/**
 * Returns the command's standard output.
 * @throws StatusError with the cause
 */
export async function runRemote(
  deps: SandboxDeps,
  remote: GitRemote,
  run: GitRun,
): Promise<string> {
  const { protocol, host } = parseGitUrl(remote.url)
  const base = gitSandbox()
  const own = protocol === 'ssh' ? sshAccess(remote) : httpsAccess(remote)
  const { isSuccess, stdout, stderr } = await runSandboxed(deps, {
    ...run,
    programs: { ...base.programs, ...own.programs },
    files: { ...base.files, ...own.files, '/etc/git/ca.pem': remote.caPem },
    env: { ...base.env, ...own.env, ...httpsEnv(remote) },
  })
  if (isSuccess) return stdout
  const lines = stderr.split(/[\r\n]+/).filter(Boolean)
  const [pattern = /^(fatal|error): /, code = 'Unavailable', cause = `${run.title} failed`] =
    CAUSES.find(([each]) => lines.some(line => each.test(line))) ?? []
  const line = lines.find(each => pattern.test(each)) ?? lines[0] ?? 'git gave no reason'
  const detail = scrubber([remote.token])(line)
    .replace(/^(fatal|error): (unable to access '[^']*': )?/, '')
    .slice(0, DETAIL_CHARACTERS)
  throw new StatusError(code, `${host}: ${cause} (${detail.trim()})`)
}

type Access = Partial<ReturnType<typeof gitSandbox>>

function sshAccess({ sshKey, hostKeys }: GitRemote): Access {
  return {
    programs: requirePrograms('ssh'),
    files: {
      '/etc/git/ssh_config': SSH_CONFIG,
      '/etc/git/key': `${sshKey.trim()}\n`,
      '/etc/git/known_hosts': hostKeys.map(key => `pinned ${key}\n`).join(''),
    },
    env: { GIT_SSH_COMMAND: 'ssh -F /etc/git/ssh_config', GIT_SSH_VARIANT: 'ssh' },
  }
}

/** Git asks the credential helper only for the link's own server, also after a redirect. */
function httpsAccess({ url, token, username }: GitRemote): Access {
  const user = username || TOKEN_USER
  if (/[\0\r\n]/.test(user + token))
    throw new StatusError('FailedPrecondition', 'the token or user name contains a line break')
  const helper = `[credential "${new URL(url).origin}"]
helper = "!f() { test $1 != get || cat /etc/git/credential; }; f"
`
  return {
    files: {
      '/etc/git/config': token === '' ? GIT_CONFIG : GIT_CONFIG + helper,
      '/etc/git/credential': `username=${user}\npassword=${token}\n`,
    },
  }
}

/** Git LFS uses HTTPS even if the repository has an SSH URL. */
function httpsEnv({ caPem }: GitRemote): Readonly<Record<string, string>> {
  const proxies = PROXY_VARIABLES.flatMap(name => {
    const value = process.env[name]
    return value ? [[name, value] as const] : []
  })
  return { ...Object.fromEntries(proxies), ...(caPem && { GIT_SSL_CAINFO: '/etc/git/ca.pem' }) }
}
