// A daemon in a container runs the programs that serve traffic on the host, so that they outlive
// the container. They are copied to the data directory with their libraries, which the host lacks.
import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { messageOf } from '../../runtime/errors.ts'
import { systemKernelFiles } from '../../runtime/kernel-files.ts'
import type { Log } from '../../runtime/log.ts'
import { TMPFS_MAGIC } from '../../runtime/private-files.ts'
import { replaceFile } from '../../runtime/replace-file.ts'
import type { DaemonConfig } from '../options.ts'
import { findBinary } from '../proxy/binary.ts'
import { leaveCgroups } from '../watchdog/cgroup.ts'

export const CHECKER_SCRIPT = 'check-passwords.mjs'
/** The password checker runs the first, and the standby the others. */
const TOOLS = ['openssl', 'nft', 'conntrack', 'ping']
/** The path is relative, because the checker's user cannot traverse the data directory. */
const ENTER = 'cd "$0" && export PATH=. OPENSSL_CONF=/dev/null && exec "$@"'
const TIMEOUT_MS = 60_000

const run = promisify(execFile)

export interface HostPrograms {
  /** Contains a launcher for each program. Its path is the same after an upgrade. */
  readonly dir: string
  /** Returns a command that runs `argv` among the host's mounts, in `dir`. */
  command(argv: readonly string[]): readonly string[]
  /** Keeps the engine from killing a process and its children together with the container. */
  release(pid: number): void
}

/** @returns undefined outside a container, or if the programs have to stay in it */
export async function installHostPrograms(
  config: Pick<DaemonConfig, 'hostRoot' | 'dataDir' | 'runDir' | 'haproxy'>,
  programDir: string,
  log: Log,
): Promise<HostPrograms | undefined> {
  const { hostRoot, dataDir, runDir, haproxy } = config
  if (hostRoot === '/') return undefined
  const dir = resolve(dataDir, 'programs')
  const warn = (error: unknown): void =>
    log.warn('routes, DNS and relayed ports will stop together with this container', {
      error: messageOf(error),
    })
  const enter = ['-t', '1', '-m', '--', '/bin/sh', '-c', ENTER, dir]
  const release = (pid: number): void => {
    try {
      leaveCgroups(pid, true, hostRoot)
      const children = systemKernelFiles.read(`/proc/${pid}/task/${pid}/children`)
      for (const child of children?.match(/\d+/g) ?? []) release(Number(child))
    } catch (error) {
      warn(error)
    }
  }
  try {
    await fs.mkdir(runDir, { recursive: true, mode: 0o755 })
    for (const path of [dataDir, runDir]) assertShared(hostRoot, resolve(path))
    // The host would not see the tmpfs that the daemon otherwise mounts for the proxy.
    if ((await fs.statfs(runDir)).type !== TMPFS_MAGIC) throw new Error(`${runDir} is not a tmpfs`)
    const tools = Object.fromEntries(TOOLS.map(name => [name, name]))
    await copyPrograms(dir, { node: process.execPath, haproxy, ...tools })
    await replace(join(dir, CHECKER_SCRIPT), draft =>
      fs.copyFile(join(programDir, 'check-passwords.js'), draft),
    )
    await run('nsenter', [...enter, 'haproxy', '-v'], { timeout: TIMEOUT_MS })
    return { dir, command: argv => ['nsenter', ...enter, ...argv], release }
  } catch (error) {
    warn(error)
    return undefined
  }
}

function assertShared(hostRoot: string, path: string): void {
  const [own, host] = [statSync(path), statSync(join(hostRoot, path), { throwIfNoEntry: false })]
  if (own.dev !== host?.dev || own.ino !== host.ino)
    throw new Error(`${path} is not mounted from the same path on the host`)
}

async function copyPrograms(
  dir: string,
  programs: Readonly<Record<string, string>>,
): Promise<void> {
  const files = new Map<string, string>()
  for (const [name, program] of Object.entries(programs)) {
    const binary = await findBinary(program)
    if (!binary) throw new Error(`${program} was not found`)
    const env = { LD_TRACE_LOADED_OBJECTS: '1' }
    const { stdout } = await run(binary.path, [], { env, timeout: TIMEOUT_MS })
    for (const [, arrow, path = ''] of stdout.matchAll(/(=> )?(\/\S+) \(0x/g))
      files.set(arrow ? basename(path) : 'ld.so', path)
    files.set(name, binary.path)
  }
  const stamps = [...files.values()].map(path => statSync(path)).map(it => [it.size, it.mtimeMs])
  const build = `build-${hash('sha256', stamps.join()).slice(0, 12)}`
  await fs.mkdir(join(dir, build), { recursive: true })
  for (const each of [dir, join(dir, build)]) await fs.chmod(each, 0o755)
  for (const [name, path] of files)
    if (!existsSync(join(dir, build, name)))
      await replace(join(dir, build, name), draft => fs.copyFile(path, draft))
  for (const name of Object.keys(programs)) {
    // HAProxy reloads by executing its argv[0], and thereby switches to the newest build.
    const launcher = `#!/bin/sh
at=\${0%/*}/${build}
exec "$at/ld.so" --library-path "$at" --argv0 "$0" "$at/${name}" "$@"
`
    await replace(join(dir, name), draft => fs.writeFile(draft, launcher))
  }
  for (const name of await fs.readdir(dir))
    if (name.startsWith('build-') && name !== build)
      await fs.rm(join(dir, name), { recursive: true })
}

async function replace(path: string, write: (draft: string) => Promise<void>): Promise<void> {
  const draft = `${path}.new`
  await replaceFile(path, draft, async () => {
    await write(draft)
    await fs.chmod(draft, 0o755)
    await using file = await fs.open(draft)
    await file.sync()
  })
}
