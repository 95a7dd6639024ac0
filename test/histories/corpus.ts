// Reads the successive versions of a project's Compose file, and checks them out.
import * as fs from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { findPath } from '../../cli/find-path.ts'

/** The optional `manifest.json` beside a version's `compose.yml`. */
interface Manifest {
  readonly commit?: string
  /** Referenced paths. A stand-in contains its Git object ID, so it changes with the real file. */
  readonly standIns?: Record<string, { readonly kind: string; readonly object?: string }>
  /** Image names for the services that have `build:`. */
  readonly builds?: Record<string, string>
  /** The external objects, which the user creates before the deploy. */
  readonly external?: Partial<Record<'volumes' | 'networks' | 'secrets' | 'configs', string[]>>
  /** Placement constraints, which the nodes must be able to satisfy. */
  readonly constraints?: readonly string[]
  /** Volume plugins, which the nodes must have. */
  readonly volumeDrivers?: readonly string[]
}

export interface Version extends Manifest {
  readonly name: string
  readonly directory: string
}

export interface History {
  readonly name: string
  readonly versions: readonly Version[]
}

/** @param path a directory of `NNN/compose.yml`, or a directory of such directories */
export function readHistories(path: string): readonly History[] {
  const directories = versionsOf(path).length > 0 ? [path] : subdirectories(path)
  return directories.map(each => ({ name: basename(each), versions: versionsOf(each) }))
}

function subdirectories(path: string): readonly string[] {
  return fs
    .readdirSync(path, { withFileTypes: true })
    .flatMap(entry => (entry.isDirectory() ? join(path, entry.name) : []))
    .toSorted()
}

function versionsOf(history: string): readonly Version[] {
  return subdirectories(history)
    .filter(directory => fs.existsSync(join(directory, 'compose.yml')))
    .map(directory => {
      const path = join(directory, 'manifest.json')
      const manifest: Manifest = fs.existsSync(path)
        ? JSON.parse(fs.readFileSync(path, 'utf8'))
        : {}
      return { ...manifest, name: basename(directory), directory }
    })
}

/**
 * Updates a project directory as `git pull` would: what containers have written stays.
 * @returns the Compose files to deploy
 */
export function checkOut(version: Version, project: string): readonly string[] {
  for (const [name, { kind, object }] of Object.entries(version.standIns ?? {})) {
    const path = resolve(project, name)
    if (kind === 'file') writeFile(path, `# ${object}\n`)
    else if (kind === 'directory') writeFile(join(path, 'stand-in'), `# ${object}\n`)
    else if (findPath(path)?.kind === 'folder') fs.rmSync(join(path, 'stand-in'), { force: true })
    if (kind === 'empty-directory') writeFile(join(path, '.gitkeep'), '')
  }
  for (const name of fs.readdirSync(version.directory, { recursive: true, encoding: 'utf8' })) {
    const source = join(version.directory, name)
    if (name !== 'manifest.json' && fs.statSync(source).isFile())
      writeFile(join(project, name), fs.readFileSync(source, 'utf8'))
  }
  const builds = Object.entries(version.builds ?? {}).map(
    ([name, image]) =>
      `  ${name}: { build: !reset null, pull_policy: !reset null, image: "${image}" }\n`,
  )
  if (builds.length === 0) return [join(project, 'compose.yml')]
  writeFile(join(project, 'images.yml'), `services:\n${builds.join('')}`)
  return [join(project, 'compose.yml'), join(project, 'images.yml')]
}

/** Like Git, leaves an unchanged file alone, and replaces a directory with a file or the reverse. */
export function writeFile(path: string, text: string): void {
  makeDirectory(dirname(path))
  const found = fs.statSync(path, { throwIfNoEntry: false })
  if (found?.isFile() && fs.readFileSync(path, 'utf8') === text) return
  if (found?.isDirectory()) fs.rmSync(path, { recursive: true })
  fs.writeFileSync(path, text)
}

function makeDirectory(path: string): void {
  const found = findPath(path)
  if (found?.kind === 'folder') return
  makeDirectory(dirname(path))
  if (found) fs.rmSync(path)
  fs.mkdirSync(path)
}
