// Checks that deploying the export of a compose project changes nothing, for each role.
// With --compose, Compose 5 must also accept the project that `skein stack export` writes.
// @see docs/contributing/add-a-compose-key.md
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { findPath } from '../../cli/find-path.ts'
import { readProject } from '../../cli/stack/file.ts'
import { messageOf } from '../../runtime/errors.ts'
import { readArguments } from '../support/script-arguments.ts'
import { generateProject } from './generate/project.ts'
import type { Project } from './project.ts'
import { ROLES, roundTrip, stackConsole } from './round-trip.ts'
import { written } from './seeds.ts'
import { skeinFiles } from './skein-model.ts'
import { composeErrors } from './standalone.ts'

const USAGE = 'usage: npm run export -- [--compose] FILE[,OVERRIDE…]… | --seeds N [--from S]'
/** Maximum number of lines printed per project and role. */
const LINES_MAX = 8

const { values, positionals } = readArguments(USAGE, {
  allowPositionals: true,
  options: {
    seeds: { type: 'string', default: '0' },
    from: { type: 'string', default: '1' },
    compose: { type: 'boolean', default: false },
  },
})
const counts = { projects: 0, deployed: 0, admin: 0, deployer: 0 }

// npm runs scripts in the repository root, so use INIT_CWD to get the user's working directory.
const cwd = process.env['INIT_CWD'] ?? '.'
for (const project of positionals) {
  const files = project.split(',').map(file => resolve(cwd, file))
  await check(project, { files, env: process.env })
}
const root = mkdtempSync(join(tmpdir(), 'skein-export-'))
try {
  const from = Number(values.from)
  for (let seed = from; seed < from + Number(values.seeds); seed++)
    await check(`seed ${seed}`, written(generateProject(seed), root))
} finally {
  rmSync(root, { recursive: true, force: true })
}
process.stdout.write(
  `${counts.projects} projects, ${counts.deployed} deployed, ${counts.admin} unchanged as admin, ${counts.deployer} unchanged as deployer\n`,
)
process.exitCode =
  counts.deployed > 0 && ROLES.every(role => counts[role] === counts.deployed) ? 0 : 1

async function check(title: string, project: Project): Promise<void> {
  counts.projects++
  const cleanups: (() => unknown)[] = []
  try {
    const files = await skeinFiles(project, findPath)
    const stack = readProject(files, undefined).stack
    const manager = await stackConsole({ teardown: cleanup => void cleanups.push(cleanup) })
    await manager.createExternals(stack)
    await manager.deployFiles(stack, files.options)
    counts.deployed++
    for (const role of ROLES) {
      const lines = [
        ...(await roundTrip(manager, role, stack.name).catch(error => [messageOf(error)])),
        ...(values.compose ? await composeErrors(manager, role, stack.name) : []),
      ]
      if (lines.length === 0) counts[role]++
      else report(`${title}: changed as ${role}`, lines)
    }
  } catch (error) {
    report(`${title}: rejected`, messageOf(error).split('\n').slice(0, 1))
  } finally {
    for (const cleanup of cleanups) cleanup()
  }
}

function report(title: string, lines: readonly string[]): void {
  process.stdout.write(`${[title, ...lines.slice(0, LINES_MAX)].join('\n  ')}\n`)
}
