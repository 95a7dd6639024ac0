// Finds the HAProxy binary and checks that it can serve routes.
import { constants } from 'node:fs'
import { access, stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { toolEnv } from '../../agent/tools/commands.ts'

const MIN_VERSION = [2, 6] as const
/** The build options that the configuration needs, by their names in `haproxy -vv`. */
const FEATURES = { OPENSSL: 'OpenSSL', LUA: 'Lua' }
const INSTALL = `install HAProxy ${MIN_VERSION.join('.')} or newer (apt install haproxy, or dnf install haproxy)`
/** Installing the distribution's package again would give the same build. */
const REPLACE = `install HAProxy ${MIN_VERSION.join('.')} or newer with OpenSSL and Lua. On Ubuntu 22.04: add-apt-repository ppa:vbernat/haproxy-2.8 && apt install 'haproxy=2.8.*'. On Debian, see https://haproxy.debian.net. On other systems, set the daemon's haproxy option to such a build`

export interface HaproxyBinary {
  readonly path: string
  /** Changes when the file is replaced. */
  readonly stamp: string
}

export interface HaproxyBuild {
  /** Such as "2.6.12", or empty if unknown. */
  readonly version: string
  readonly release: readonly [number, number]
  /** Set if this build cannot serve routes. */
  readonly defect?: { readonly problem: string; readonly next: string }
}

/** @param program a path, or a name to look up in PATH and the sbin directories */
export async function findBinary(program: string): Promise<HaproxyBinary | undefined> {
  const dirs = (toolEnv()['PATH'] ?? '').split(':').filter(dir => dir.startsWith('/'))
  const paths = program.includes('/') ? [resolve(program)] : dirs.map(dir => join(dir, program))
  for (const path of paths) {
    const info = await access(path, constants.X_OK)
      .then(() => stat(path))
      .catch(() => undefined)
    if (info?.isFile()) return { path, stamp: `${path}:${info.ino}:${info.mtimeMs}` }
  }
  return undefined
}

export function missingBinary(program: string): { problem: string; next: string } {
  return program === 'haproxy'
    ? { problem: 'HAProxy is not installed', next: INSTALL }
    : {
        problem: `HAProxy was not found at ${program}`,
        next: "correct the daemon's haproxy option in /etc/skein/skein.yml, and restart the daemon",
      }
}

/** @param output the output of `haproxy -vv` */
export function parseBuild(path: string, output: string): HaproxyBuild {
  const [, version = '', major = '0', minor = '0'] =
    /^HA-?Proxy version ((\d+)\.(\d+)(?:\.\d+)?)/m.exec(output) ?? []
  const release = [Number(major), Number(minor)] as const
  const unusable = (problem: string): HaproxyBuild => ({
    version,
    release,
    defect: { problem, next: REPLACE },
  })
  if (version === '')
    return unusable(`${path} -vv printed no version: ${output.trim().slice(0, 200)}`)
  if ((release[0] - MIN_VERSION[0] || release[1] - MIN_VERSION[1]) < 0)
    return unusable(`HAProxy ${version} is too old (minimum ${MIN_VERSION.join('.')})`)
  const words = new Set(output.split(/\s+/))
  const missing = Object.entries(FEATURES).filter(([flag]) => !words.has(`+${flag}`))
  if (missing.length === 0) return { version, release }
  return unusable(`${path} was built without ${missing.map(([, name]) => name).join(' and ')}`)
}
