// Goal: a script that was written from the previous release's manual still has the same outcome.
// Method: run its scripts with the real CLI on a simulated cluster.
import { join } from 'node:path'
import t from 'tap'
import { PREVIOUS_RELEASE, releaseFile } from './releases.ts'
import { readScripts, runScript } from './script.ts'

const { version, commit } = PREVIOUS_RELEASE
for (const [title, steps] of Object.entries(readScripts(releaseFile(commit, 'scripts.yml'))))
  t.test(`${version}: ${title}`, t => runScript(t, steps))

// These changes were accepted once, with a wrong result.
for (const [title, steps] of Object.entries(readScripts(join(import.meta.dirname, 'forced.yml'))))
  t.test(`--force: ${title}`, t => runScript(t, steps))
