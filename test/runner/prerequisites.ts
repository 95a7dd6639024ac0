// Checks, before anything is built or installed, that this machine can run the selected tests.
import { spawnSync } from 'node:child_process'
import { isOnPath } from '../lab/install.ts'
import { dependenciesOf } from './setup.ts'
import { isScenario } from './tiers.ts'

const PROBE_TIMEOUT_MS = 10_000

export interface TestMachine {
  readonly isRoot: boolean
  readonly hasProgram: (name: string) => boolean
  readonly canCreateNamespaces: () => boolean
}

export function inspectMachine(): TestMachine {
  return {
    isRoot: process.getuid?.() === 0,
    hasProgram: isOnPath,
    canCreateNamespaces: () =>
      spawnSync('unshare', ['-m', '-u', '-n', 'true'], { timeout: PROBE_TIMEOUT_MS }).status === 0,
  }
}

/** @throws {Error} with every prerequisite that is missing, and its remedy */
export function requirePrerequisites(files: readonly string[], machine: TestMachine): void {
  const dependencies = dependenciesOf(files)
  if (dependencies.length === 0) return
  const missing: string[] = []
  if (!machine.hasProgram('apt-get'))
    missing.push('apt-get, to download engines and tools: use a Debian host or virtual machine')
  if (!machine.isRoot)
    missing.push('root, to install packages and start hosts: repeat the command with sudo')
  else if (files.some(isScenario) && !machine.canCreateNamespaces())
    missing.push(
      'permission to create namespaces: use a host, a virtual machine or a privileged container',
    )
  const conda = dependencies.flatMap(dependency => dependency.conda ?? [])
  if (conda.length > 0 && !machine.hasProgram('micromamba'))
    missing.push(
      `micromamba, to download ${conda.join(', ')} from conda-forge: install it on root's PATH (see https://mamba.readthedocs.io)`,
    )
  if (missing.length > 0) throw new Error(['these tests need:', ...missing].join('\n  - '))
}
