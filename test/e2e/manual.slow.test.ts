// Goal: the commands in the README and the manual work as written, page by page.
// Method: run every `hN# …` line on host N of a lab, and write the files that each page shows. Only
// addresses, the token and images are replaced.
import t from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { Cluster } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

const ROOT = resolve(import.meta.dirname, '../..')
/**
 * The pages in the order that a new user reads them, because later pages use objects created by
 * earlier ones.
 */
const PAGES = [
  'README.md',
  'docs/workloads/services.md',
  'docs/workloads/rollouts.md',
  'docs/workloads/jobs.md',
  'docs/workloads/networking.md',
  'docs/workloads/secrets.md',
  'docs/operations/monitoring.md',
  'docs/start/coming-from-docker.md',
  'docs/operations/security.md',
]
/** The tutorial's test runs this command against a certificate authority of its own. */
const NEEDS_INTERNET = /skein certificate enable/
/** An image that every host has, and that can run without specifying a command. */
const IMAGE = 'skein/redis:7'

const lab = await labFor(t, 'manual')
const cluster = new Cluster(lab)
await Promise.all(lab.hosts.map(host => cluster.startDaemon(host)))
const directory = t.testdir()

for (const page of PAGES) {
  const text = readFileSync(resolve(ROOT, page), 'utf8')
  for (const [, content = '', name = ''] of text.matchAll(/^```yaml\n(# (\S+\.yml)\n[^`]+)```/gm))
    writeFileSync(resolve(directory, name), content.replace(/(?<=image: )\S+/g, IMAGE))
  const lines = [...text.matchAll(/^(h\d)# (.+)$/gm)].filter(([line]) => !NEEDS_INTERNET.test(line))
  t.test(`${page}: ${lines.length} commands`, async t => {
    t.ok(lines.length > 0)
    for (const [line, host = '', words = ''] of lines) {
      const { code, stdout, stderr } = await lab
        .host(host)
        .exec(['sh', '-c', `cd ${directory} && ${await runnable(words)}`], {
          timeoutMs: 120_000,
          env: {
            NO_COLOR: '1',
            CI: '1',
            REDIS_IMAGE: IMAGE,
            DOCKER_HOST: 'unix:///run/skein/skein.sock',
          },
        })
      t.equal(code, 0, `${line}\n${stdout}${stderr}`)
      if (words.endsWith('redis-cli cluster info')) t.match(stdout, 'cluster_state:ok')
    }
  })
}

async function runnable(words: string): Promise<string> {
  const token = words.includes('SKNTKN') ? await cluster.token('worker') : ''
  return (
    words
      .replace('10.0.0.1', cluster.firstHost().address)
      .replace('SKNTKN-1-…', token)
      // The installed package has the same deploy/ directory as the source tree (see
      // test/tidy/examples.test.ts).
      .replace('/usr/lib/skein', ROOT)
      .replace(/(?<=--image )\S+|(?<= )(?:nginx|redis)(?::[\w.]+)?(?=$| date$)/, IMAGE)
      .replace(/^skein\b/, cluster.command().join(' '))
  )
}
