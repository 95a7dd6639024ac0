// The HAProxy versions that the tests run: those of Debian 12 and 13, and the newest in Debian.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { messageOf } from './errors.ts'
import { ensurePackages, programPath } from './install.ts'
import { runOk } from './run.ts'
import { loaderCommand, unpacked } from './unpacked.ts'

export const HAPROXY_VERSIONS = ['2.6', '3.0', 'newest'] as const
export type HaproxyVersion = (typeof HAPROXY_VERSIONS)[number]

/** HAProxy 3 needs newer libraries than Debian 12 has, so it runs with those of its own suite. */
const PACKAGES =
  'haproxy libc6 libssl3t64 libcrypt1 liblua5.4-0 libpcre2-8-0 libjemalloc2 libopentracing-c-wrapper0t64 libopentracing1 libstdc++6 libgcc-s1 zlib1g libzstd1'

/** Returns the path of an executable named `haproxy`. For 2.6, it is the installed one. */
export async function haproxyBinary(
  version: HaproxyVersion,
  log: (line: string) => void,
): Promise<string> {
  if (version === '2.6') {
    await ensurePackages(['haproxy'], log)
    return programPath('haproxy') ?? 'haproxy'
  }
  const libraries = await unpacked(version === '3.0' ? 'trixie' : 'sid', PACKAGES.split(' '), log)
  const root = version === '3.0' ? libraries : await newestRoot(libraries, log)
  const path = join(dirname(root), 'bin/haproxy')
  // HAProxy reloads by executing its argv[0], which must therefore be this script.
  const command = `${loaderCommand(libraries).join(' ')} --argv0 ${path} ${root}/usr/sbin/haproxy`
  const script = `#!/bin/sh\nexec ${command} "$@"\n`
  // Replacing the file would make the agents in other tests reload HAProxy.
  if (existsSync(path) && readFileSync(path, 'utf8') === script) return path
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(`${path}.${process.pid}`, script, { mode: 0o755 })
  renameSync(`${path}.${process.pid}`, path)
  return path
}

/** Returns the major and minor version of a binary. */
export async function haproxyRelease(binary: string): Promise<readonly [number, number]> {
  const [, major, minor] = /version (\d+)\.(\d+)/.exec(await runOk([binary, '-v'])) ?? []
  return [Number(major), Number(minor)]
}

/** Debian's experimental suite has HAProxy only while a newer series than sid's is being prepared. */
function newestRoot(sid: string, log: (line: string) => void): Promise<string> {
  return unpacked('experimental', ['haproxy'], log).catch((error: unknown) => {
    if (!/Unable to locate package|has no candidate/.test(messageOf(error))) throw error
    return sid
  })
}

/** Returns the daemons' environment for a lab in which h2 runs HAProxy 3.0 and the others 2.6. */
export async function mixedHaproxies(
  log: (line: string) => void,
): Promise<(host: { readonly name: string }) => Readonly<Record<string, string>>> {
  const [older, newer] = [await haproxyBinary('2.6', log), await haproxyBinary('3.0', log)]
  return ({ name }) => ({ SKEIN_HAPROXY: name === 'h2' ? newer : older })
}
