// Goal: a Git link keeps deployed files that its commit lacks only if Git ignores their path.
// Method: run the deploy command as an attempt does, with real git and the real control API.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { CheckoutFiles } from '../../../cli/git-deploy/checkout.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { realControl } from '../real-control.ts'

/** Deploys `./site` and `./key.pem`, then deploys again without one file. */
async function deployWithout(t: Test, missing: string, ignored = '') {
  const root = t.testdir()
  execFileSync('git', ['init', '-q', root])
  writeFileSync(`${root}/.gitignore`, ignored)
  const local = { info: async () => make(v1.LocalInfoResponse, {}) }
  const builds = new Map<string, string>()
  const attempt = { variables: {}, files: new CheckoutFiles(root, []), builds }
  const runProgram = async (name: string, args: readonly string[]) =>
    execFileSync(name, args, { encoding: 'utf8' })
  const { skein, files, store } = await realControl(t, local, {}, { attempt, runProgram })
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const web = { image: 'web:1', volumes: ['./site:/www:ro', './key.pem:/key.pem:ro'] }
  files.set(`${root}/compose.yml`, JSON.stringify({ name: 'shop', services: { web } }))
  for (const name of ['site/index.html', 'key.pem']) files.set(`${root}/${name}`, name)
  t.match(await skein('deploy', '-d', `${root}/compose.yml`), { code: 0 })
  const before = store.view(tx => tx.list('service'))
  files.delete(`${root}/${missing}`)
  const result = await skein('deploy', '-d', `${root}/compose.yml`)
  t.same(
    store.view(tx => tx.list('service')),
    before,
  )
  return result
}

for (const [missing, path] of [
  ['site/index.html', 'site'],
  ['key.pem', 'key.pem'],
] as const)
  t.test(`rejects a commit without ./${path}`, async t => {
    const { code, stderr } = await deployWithout(t, missing, '*.log\n.*\n')
    t.equal(code, 1)
    t.match(stderr, `./${path} is missing or empty`)
    t.match(stderr, `add /${path} to`)
  })

for (const [missing, ignored] of [
  ['site/index.html', '/site'],
  ['site/index.html', 'site/'],
  ['site/index.html', 'site/*'],
  ['key.pem', '*.pem'],
] as const)
  t.test(`keeps the deployed files if Git ignores ${ignored}`, async t => {
    t.match(await deployWithout(t, missing, ignored), { code: 0 })
  })
