// Goal: Skein does what a reader of the guide expects.
// Method: run each situation with the real CLI on a simulated cluster.
import { join } from 'node:path'
import t from 'tap'
import { readScripts, runScript } from '../../released/script.ts'
import { addBadReleases } from './releases.ts'

const situations = readScripts(join(import.meta.dirname, 'situations.yml'))
for (const [title, steps] of Object.entries(situations))
  t.test(title, t => runScript(t, steps, addBadReleases))
