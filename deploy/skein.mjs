#!/usr/bin/env -S node --max-semi-space-size=16 --heap-growing-percent=75 --v8-pool-size=1 --
// The `skein` launcher of the npm package. It selects the same programs as the shell script next to
// it, but needs only Node. On Windows, npm generates a launcher from the first line.
//
// The first line has the daemon's Node flags, because the daemon must run in this process to
// receive systemd's sockets and signals. Without the final `--`, Node would interpret Skein's
// --env-file flag itself. The systemd unit sets the daemon's malloc variables.
import './check-node.mjs'

const HOST_PROGRAMS = [
  { words: ['daemon'], file: 'daemon/main.js' },
  { words: ['manager', 'repair'], file: 'daemon/repair.js' },
  { words: ['doctor'], file: 'daemon/doctor.js' },
]

const args = process.argv.slice(2)
const { words = [], file = 'cli/main.js' } =
  HOST_PROGRAMS.find(program => program.words.every((word, at) => args[at] === word)) ?? {}

if (words.length > 0 && process.platform !== 'linux') {
  console.error(`Error: skein ${words.join(' ')} requires Linux; run it on a node of the cluster`)
  process.exitCode = 1
} else {
  process.argv.splice(2, words.length)
  await import(new URL(`../dist/${file}`, import.meta.url).href)
}
