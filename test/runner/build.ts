// Builds dist/ for the tests that run the built programs.
import { execFileSync } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from './tiers.ts'

const BUILD_TIMEOUT_MS = 600_000
/** Inputs of `npm run build`. */
const SOURCES = 'agent cli daemon deploy manager packages proto runtime services web'.split(' ')

/** Runs a package.json script with its output on this terminal. @throws if the script fails */
export function runScript(name: string): void {
  execFileSync('npm', ['run', '--silent', name], {
    cwd: ROOT,
    stdio: 'inherit',
    timeout: BUILD_TIMEOUT_MS,
  })
}

/**
 * Returns whether dist/ is newer than its sources. An unnecessary rebuild would disturb running
 * labs.
 */
export function isBuildCurrent(): boolean {
  const changedMs = (path: string): number =>
    statSync(join(ROOT, path), { throwIfNoEntry: false })?.mtimeMs ?? 0
  // The build writes this file last.
  const builtMs = changedMs('dist/package.json')
  const sources = SOURCES.flatMap(dir =>
    readdirSync(join(ROOT, dir), { recursive: true, encoding: 'utf8' })
      .filter(file => !/(^|\/)(gen|dist|test|node_modules|\.tap)(\/|$)/.test(file))
      .map(file => join(dir, file)),
  )
  return [...sources, 'package.json'].every(file => changedMs(file) <= builtMs)
}
