// Goal: sending commands to a persistent ip or nft process gives the same results as starting a new
// process for each command, and errors are reported.
// Method: run the real ip and nft in a separate network namespace.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const WORKER = fileURLToPath(new URL('./standing-worker.ts', import.meta.url))

t.test('runs batches and transactions, and continues after a rejected command', async t => {
  // The tests may run as bundles, but this file is not bundled.
  const node = [process.execPath, '--conditions=development']
  const argv = ['-n', ...node, WORKER]
  const { stdout, stderr } = spawnSync('unshare', argv, { encoding: 'utf8' })
  t.equal(stderr, '')
  t.strictSame(JSON.parse(stdout), {
    ip: [0, 1, 0],
    nft: [0, 1, 0],
    links: ['lo', 'br0'],
    entries: true,
    none: [1, 'Error: No such file or directory'],
    neighbours: ['10.0.0.5', '10.0.0.7', '10.0.0.8'],
    elements: '{ 1.1.1.1, 1.1.1.2, 1.1.1.5 }',
    others: 'true',
  })
})
