// Goal: on a terminal that reports no size, as with `ssh -tt` in a script, the CLI uses 80 columns.
// Otherwise every progress line would be cut to nothing.
// Method: run the built CLI on a pseudo-terminal. Its help is wrapped to the same width.
import { resolve } from 'node:path'
import t from 'tap'
import { shellQuote } from '../../runtime/text.ts'
import { runOk } from '../lab/run.ts'

const CLI = resolve(import.meta.dirname, '../../dist/cli/main.js')

function helpAt(columns: number): Promise<string> {
  const help = [process.execPath, CLI, 'deploy', '--help'].map(shellQuote).join(' ')
  const env = { XDG_CACHE_HOME: t.testdirName }
  return runOk(['script', '-qec', `stty cols ${columns}; ${help}`, '/dev/null'], { env })
}

t.testdir()
const standard = await helpAt(80)
t.not(await helpAt(120), standard, 'the output depends on the width')
t.ok((await helpAt(0)) === standard, 'an unknown width counts as 80 columns')
