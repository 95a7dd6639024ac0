// Describes the sandbox in which the CLI runs for an attempt.
import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import { ATTEMPT_COMMAND } from '../../services/git/attempt.ts'
import { GIT_LIMITS } from './limits.ts'
import { findProgram, isAlwaysMounted } from './mounts.ts'
import type { SandboxRun } from './sandbox.ts'

const DIST = resolve(import.meta.dirname, import.meta.url.endsWith('.ts') ? '../../dist' : '..')
const DIST_MOUNT = '/skein/dist'
const LIBRARY_DIR = '/libraries'
const ENV = {
  HOME: '/nonexistent',
  // Otherwise an image would record the commit and the time of its build.
  BUILDX_GIT_INFO: 'false',
  BUILDX_NO_DEFAULT_ATTESTATIONS: 'true',
  GIT_CONFIG_SYSTEM: '/etc/git/config',
}

type CliSandbox = Required<Pick<SandboxRun, 'argv' | 'programs' | 'mounts' | 'files' | 'env'>>

export async function cliSandbox(args: readonly string[]): Promise<CliSandbox> {
  const node = ['env', `LD_LIBRARY_PATH=${LIBRARY_DIR}`, 'node', '--']
  return {
    argv: [...node, `${DIST_MOUNT}/cli/main.js`, ATTEMPT_COMMAND, ...args],
    programs: {
      node: process.execPath,
      ...Object.fromEntries(['docker', 'git', 'sops'].map(name => [name, findProgram(name)])),
    },
    mounts: [{ source: DIST, target: DIST_MOUNT }, ...(await nodeLibraries())],
    files: { [ENV.GIT_CONFIG_SYSTEM]: '[safe]\ndirectory = *\n' },
    env: ENV,
  }
}

/**
 * A Node.js from Conda, Nix or Homebrew has its own libraries, and possibly its own loader. Each
 * file is mounted, because its directory may contain anything. The loader lists them (see ldd(1)).
 */
async function nodeLibraries(): Promise<CliSandbox['mounts']> {
  const { stdout } = await promisify(execFile)(process.execPath, ['--version'], {
    env: { LD_LIBRARY_PATH: process.env['LD_LIBRARY_PATH'], LD_TRACE_LOADED_OBJECTS: '1' },
    timeout: GIT_LIMITS.queryMs,
  })
  return [...stdout.matchAll(/^\t(?:(.+) => )?(\/.+) \(0x\w+\)$/gm)]
    .map(([, name, source = '']) => ({ source, target: resolve(LIBRARY_DIR, name ?? source) }))
    .filter(({ target }) => !isAlwaysMounted(target))
}
