// Builds the static site with VitePress. The generator is installed on demand in its own directory,
// because it needs another version of Vite than the console, and most contributors never run it.
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { INDEX, manualPages, sidebarOf, siteSources } from './pages.ts'

const ROOT = resolve(import.meta.dirname, '../../..')
const SETTINGS = join(ROOT, 'docs/.vitepress')
const WORK = join(ROOT, '.build/site')
const TIMEOUT_MS = 600_000

export const SITE_DIRECTORY = join(ROOT, 'out/manual')

/** Installs the generator, unless the versions in the lock file are already installed. */
export function installGenerator(log: (line: string) => void): void {
  const lock = readFileSync(join(SETTINGS, 'package-lock.json'), 'utf8')
  const installed = join(WORK, 'node_modules/.installed-lock')
  if (existsSync(installed) && readFileSync(installed, 'utf8') === lock) return
  log('installing VitePress')
  for (const name of ['package.json', 'package-lock.json'])
    cpSync(join(SETTINGS, name), join(WORK, name))
  // `npm ci` fails if the registry lacks packages that only other platforms need.
  const flags = ['--include=dev', '--ignore-scripts', '--no-save', '--no-audit', '--no-fund']
  run('npm', ['install', '--prefix', WORK, '--loglevel=error', ...flags])
  writeFileSync(installed, lock)
}

/**
 * Replaces the contents of `SITE_DIRECTORY` with the site. Requires `installGenerator`.
 * @param base the URL path at which the site will be served, with a slash at both ends
 * @throws {Error} if a link is broken or the generator fails
 */
export function buildSite(base: string): void {
  const sources = siteSources(ROOT)
  for (const stale of ['pages', '.vitepress'])
    rmSync(join(WORK, stale), { recursive: true, force: true })
  for (const [path, content] of sources) write(join(WORK, 'pages', path), content)
  cpSync(SETTINGS, join(WORK, '.vitepress'), { recursive: true })
  const sidebar = sidebarOf(readFileSync(join(ROOT, INDEX), 'utf8'), manualPages(ROOT))
  write(join(WORK, '.vitepress/sidebar.json'), JSON.stringify(sidebar))
  const vitepress = join(WORK, 'node_modules/vitepress/bin/vitepress.js')
  run(process.execPath, [vitepress, 'build', '--outDir', SITE_DIRECTORY, '--base', base])
}

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
}

function run(program: string, args: readonly string[]): void {
  execFileSync(program, args, { cwd: WORK, stdio: 'inherit', timeout: TIMEOUT_MS })
}
