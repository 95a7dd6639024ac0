// Checks what a manager needs to deploy from Git. `swarm init` does not run this check, because a
// missing tool must not stand in the way of recovering a cluster.
import { credentials } from '@grpc/grpc-js'
import { type GitLinkStatus, NodeRole } from '../../proto/index.ts'
import { oneOff } from '../../proto/one-off.ts'
import { systemClock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { socketPath } from '../api/local/control-socket.ts'
import { GIT_LIMITS } from '../git/limits.ts'
import { PACKAGES, findProgram } from '../git/mounts.ts'
import { probeSandbox } from '../git/probe.ts'
import type { CheckedHost } from './checks.ts'
import type { HostFinding } from './finding.ts'

const CALL_LIMIT_MS = 3_000
const part = 'git'

export interface GitHostFacts {
  readonly links: readonly Pick<GitLinkStatus, 'credentials'>[]
  /** The required programs that are not installed. */
  readonly missing: readonly string[]
  /** Why a sandbox does not start, or ''. */
  readonly sandboxError: string
  readonly isApiOff: boolean
  readonly hasBuildx: boolean
  readonly hasSops: boolean
  readonly hasLfs: boolean
}

/** Returns nothing unless the daemon is running as a manager. */
export async function checkGit(host: CheckedHost): Promise<readonly HostFinding[]> {
  const { config, run, isRoot, isDaemonRunning } = host
  if (!isRoot || !isDaemonRunning) return []
  const target = [`unix:${socketPath(config.runDir)}`, credentials.createInsecure()] as const
  // Other checks report a daemon that does not respond.
  const info = await oneOff('Local', ...target, CALL_LIMIT_MS)
    .info({})
    .catch(() => undefined)
  if (info?.state !== 'active' || info.role !== NodeRole.MANAGER) return []
  const missing = Object.keys(PACKAGES).filter(name => findProgram(name) === undefined)
  const [listed, sandboxError, buildx] = await Promise.all([
    oneOff('Control', ...target, CALL_LIMIT_MS)
      .listGitLinks({})
      .catch(() => undefined),
    missing.length > 0
      ? ''
      : probeSandbox({ clock: systemClock, limits: GIT_LIMITS }).catch(messageOf),
    run(['docker', 'buildx', 'version']),
  ])
  return evaluateGit({
    links: listed?.links ?? [],
    missing,
    sandboxError,
    isApiOff: config.apiListen === 'off',
    hasBuildx: buildx.code === 0,
    hasSops: findProgram('sops') !== undefined,
    hasLfs: findProgram('git-lfs') !== undefined,
  })
}

export function evaluateGit(facts: GitHostFacts): readonly HostFinding[] {
  const { links, missing, sandboxError, isApiOff, hasBuildx, hasSops, hasLfs } = facts
  const findings: HostFinding[] = []
  const report = (isFault: boolean, text: string, next: string): void =>
    void findings.push({ part, verdict: isFault ? 'fault' : 'note', text, next })
  const isUsed = links.length > 0
  const packages = [...new Set(missing.map(name => PACKAGES[name]))].join(' ')
  if (missing.length > 0)
    report(
      isUsed,
      `Git links need these missing programs: ${missing.join(' ')}`,
      `apt install ${packages}, or: dnf install ${packages.replace('openssh-client', '$&s')}`,
    )
  if (sandboxError !== '')
    report(
      isUsed,
      `the sandbox for Git links does not work: ${sandboxError}`,
      'install bubblewrap 0.8 or newer, and allow root to create and enter mount and PID namespaces',
    )
  if (isApiOff && isUsed)
    report(true, 'Git links need the HTTPS API', 'set api-listen, for example to 127.0.0.1:2443')
  if (findings.length === 0)
    findings.push({ part, verdict: 'ok', text: 'git, ssh and the sandbox' })
  if (!hasBuildx)
    report(
      false,
      'buildx is missing; it is needed only if a Git link builds images',
      'install it from https://github.com/docker/buildx, or the docker-buildx-plugin package',
    )
  if (!hasSops)
    report(
      links.some(link => link.credentials.includes('age-key')),
      'sops is missing; it is needed only if a Git link has encrypted files',
      'install it from https://getsops.io',
    )
  if (!hasLfs)
    report(
      false,
      'git-lfs is missing; it is needed only if a Git link deploys files from Git LFS',
      'apt install git-lfs, or: dnf install git-lfs',
    )
  return findings
}
