// Goal: a link changes nothing unless a commit asks for it: not when idle, not for a README, and
// not after an error, which sends one alert. A repository can read no credential and no other file.
// Method: three managers deploy several stacks from Gitea, over HTTPS and SSH, with a registry.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { GitState } from '../../../proto/index.ts'
import type { Changes } from '../../lab/gitea-repository.ts'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import { sopsKey } from '../../lab/sops.ts'
import { until } from '../../support/cluster.ts'
import { compose, IDLE, IMAGE, Linked } from './linked.ts'
import { GitSite, QUIET_MS } from './site.ts'

const LONG = { timeout: 0 }
const BUILT = { ...IDLE, image: undefined, build: './app' }

const [key, otherKey] = [await sopsKey(t.comment.bind(t)), await sopsKey(t.comment.bind(t))]
const site = await GitSite.up(t, 'git-errors')
const { cluster, gitea, registry } = site

await site.publish(IMAGE, 'shop/web:1')
const shopFiles = (tag: string): Changes =>
  compose({
    pulled: { ...IDLE, image: `${registry.at}/shop/web:${tag}` },
    built: BUILT,
    mounts: { ...IDLE, volumes: ['./site:/site:ro', './private:/private:ro', './data:/data'] },
  })
const shop = await Linked.prepare(site, 'shop', {
  ...shopFiles('1'),
  // Without its cache, this build gives another image each time.
  'app/Dockerfile': `${FROM_BUSYBOX}\nRUN head -c 8 /dev/urandom > /random\n`,
  'site/index.html': 'hello',
  private: 'settings',
  'data/seed': 'seed',
})
await shop.link('--every', '1s')

t.test('one hundred idle polls write nothing to the Raft log', LONG, async t => {
  const polls = (): number =>
    readFileSync(gitea.logFile, 'utf8').match(/refs\?service=git-upload-pack \S+ 200 /g)?.length ??
    0
  const format = '{{range .Managers}}{{.Facts.lastIndex}} {{end}}'
  const lastIndexes = (): Promise<string> => site.skein('manager', 'status', '--format', format)
  // The first deploy is followed by a few writes, such as those for the copy of its image.
  const before = await until(
    async () => {
      const indexes = await lastIndexes()
      await sleep(15_000)
      return indexes === (await lastIndexes()) && indexes
    },
    20_000,
    () => 'the managers keep writing',
  )
  t.match(before, /^\d+ \d+ \d+$/)
  const goal = polls() + 100
  await until(
    async () => polls() >= goal,
    100_000,
    () => `${goal - polls()} polls are missing`,
  )
  t.equal(await lastIndexes(), before)
})

t.test('a commit that changes only a README replaces no task', LONG, async t => {
  const containers = await site.containerIds('shop')
  t.equal(containers.length, 3)
  const pushReadme = async (when: string): Promise<void> => {
    const commit = await shop.deploy('Edit the README', { 'README.md': when })
    t.strictSame(await site.containerIds('shop'), containers, when)
    t.equal((await shop.status()).commit, commit)
    t.equal(await shop.reported(commit), 'success')
  }
  await pushReadme('with the same leader')

  const leader = await site.avoidLeader()
  await cluster.stopDaemon(leader)
  await cluster.startDaemon(leader)
  await site.untilNodesReady()
  t.not(await site.leader(), leader)
  for (const host of cluster.lab.hosts) await host.docker('builder', 'prune', '--all', '--force')
  await pushReadme('after a leader change, and without the build cache')

  await site.publish('skein/tools:2', 'shop/web:1')
  await pushReadme('after the tag has moved')
})

t.test('a commit waits for its image before it changes anything', LONG, async t => {
  const containers = await site.containerIds('shop')
  const changes = { ...shopFiles('later'), 'site/index.html': 'later', 'data/seed': 'later' }
  const commit = await shop.repository.push('Use an image that CI is building', changes)
  await shop.until(({ link }) => link?.attempt?.state === GitState.GIT_AWAITING_IMAGE)
  t.match(await site.skein('git', 'ls'), /^shop .*awaiting image/m)
  t.strictSame(await site.containerIds('shop'), containers)
  t.equal(await site.inside('shop_mounts', 'cat /site/index.html /data/seed'), 'helloseed')
  await registry.retag('shop/web', '1', 'later')
  await shop.deployed(commit)
  t.equal(await site.inside('shop_pulled', 'echo $VERSION'), '2')
  t.equal(await site.inside('shop_mounts', 'cat /site/index.html /data/seed'), 'laterlater')
  t.strictSame(site.alerts('shop'), [])
})

t.test('each error changes nothing and sends one alert', LONG, async t => {
  const files = compose({ app: IDLE })
  const branch = await Linked.prepare(site, 'branch', files)
  await branch.repository.git('push', '--quiet', 'origin', 'HEAD:release')
  await branch.link('--branch', 'release', '--every', '2s')
  const [invalid, missing, unset] = [
    await Linked.prepare(site, 'invalid', files),
    await Linked.prepare(site, 'missing', files),
    await Linked.prepare(site, 'unset', files),
  ]
  for (const linked of [invalid, missing, unset]) await linked.link('--every', '2s')

  const sealed = await Linked.prepare(site, 'sealed', {
    ...compose({ app: { ...IDLE, env_file: 'app.env' } }),
    'app.env': key.encrypt('PASSWORD=first\n', 'dotenv'),
  })
  await sealed.link('--age-key-file', site.file(key.ageKey), '--every', '2s')
  t.equal(await site.inside('sealed_app', 'echo $PASSWORD'), 'first', 'SOPS files are decrypted')

  const ssh = await Linked.prepare(site, 'ssh', files)
  const created = await ssh.git('link', ssh.repository.sshUrl, '--role', 'ssh-ci', '--every', '2s')
  const [publicKey = ''] = /ssh-ed25519 \S+/.exec(created.stdout + created.stderr) ?? []
  await ssh.repository.addDeployKey(publicKey)
  t.match(await ssh.git('sync'), { code: 0 }, 'a generated deploy key reads the repository')
  t.strictSame((await ssh.status()).link?.spec?.hostKeys, [gitea.hostKey()])

  const all = [branch, invalid, missing, unset, sealed, ssh]
  const state = (): Promise<unknown> =>
    Promise.all(
      all.map(async it => [await site.containerIds(it.name), (await it.history()).length]),
    )
  const before = await state()
  await gitea.changeHostKey()
  const unseen = await ssh.repository.push('Change', compose({ app: { ...IDLE, user: 'nobody' } }))
  await branch.repository.git('push', '--quiet', '--delete', 'origin', 'release')
  for (const [linked, changes, reason] of [
    [invalid, { 'compose.yml': 'services:\n  app:\n    ports: [\n' }, /compose\.yml/],
    [missing, { 'compose.yml': null, 'README.md': 'moved' }, /compose/i],
    [unset, compose({ app: { ...IDLE, environment: ['PASSWORD=${DB}'] } }), /"DB" .* not set/],
    [sealed, { 'app.env': otherKey.encrypt('PASSWORD=second\n', 'dotenv') }, /app\.env/],
  ] as const) {
    const commit = await linked.repository.push('Break the stack', changes)
    t.match(await linked.outcome(commit), { state: GitState.GIT_REJECTED, message: reason })
    t.equal(await linked.reported(commit), 'failure')
  }
  t.match(await branch.until(({ link }) => link?.checkError || false), /release/)
  await ssh.until(({ link }) => /host key/i.test(link?.checkError ?? ''))
  await sleep(QUIET_MS)
  t.strictSame(await state(), before)
  t.strictSame(
    all.map(({ name }) => site.alerts(name).map(({ code }) => code)),
    ['check', 'deploy', 'deploy', 'deploy', 'deploy', 'check'].map(step => [`git-${step}-failed`]),
  )

  t.match(await ssh.git('link', '--host-key', gitea.hostKey()), { code: 0 })
  t.equal((await ssh.status()).commit, unseen, 'the new host key works once it is pinned')
  t.match(await sealed.git('link', '--age-key-file', site.file(otherKey.ageKey)), { code: 0 })
  t.equal(await site.inside('sealed_app', 'echo $PASSWORD'), 'second', 'so does the right age key')
  t.match(await unset.git('link', '--env', 'DB=third'), { code: 0 })
  t.equal(await site.inside('unset_app', 'echo $PASSWORD'), 'third', 'and a stored variable')
  for (const linked of all) await linked.git('unlink')
})

t.test('a repository reads no file outside its checkout, and no credential', LONG, async t => {
  const [OUTSIDE, INSIDE] = ['outside-marker', 'inside-marker']
  // Every host sees this directory, and every user may read its files.
  const dir = cluster.lab.client.dir
  const [marker, included] = [join(dir, 'marker.env'), join(dir, 'included.yml')]
  writeFileSync(marker, `MARKER=${OUTSIDE}\n`)
  writeFileSync(included, JSON.stringify({ services: { [OUTSIDE]: IDLE } }))
  const names = ['SKEIN_TOKEN', 'GIT_TOKEN', 'SOPS_AGE_KEY', 'DOCKER_AUTH_CONFIG', 'OWN']
  const values = names.map(name => `\${${name}:-}`).join()
  const build = { context: '.', args: { values } }
  const app = { ...BUILT, build, environment: { values } }
  const curious = await Linked.prepare(site, 'curious', {
    ...compose({ app }),
    Dockerfile: `${FROM_BUSYBOX}\nARG values\nCOPY . /src\nRUN echo "$values" | tee /values\n`,
    inside: INSIDE,
    link: { linkTo: marker },
  })
  await curious.link('--age-key-file', site.file(key.ageKey), '--env', `OWN=${INSIDE}`)
  const texts = [(await curious.git('logs')).stdout]
  const image = await site.inside('curious_app', 'env; cat /values; find /src -type f | xargs cat')
  t.match(image, `values=,,,,${INSIDE}`, 'the repository sees only its own variable')

  const upward = `${'../'.repeat(12)}${marker.slice(1)}`
  const configs = { configs: { stolen: { file: './link' } } }
  for (const [how, changes] of Object.entries({
    'an absolute path': compose({ app: { ...app, env_file: marker } }),
    'a relative path': compose({ app: { ...app, env_file: upward } }),
    'a symbolic link': compose({ app: { ...app, configs: ['stolen'] } }, configs),
    'an include': compose({ app }, { include: [included] }),
    'a build context': compose({
      app: { ...app, build: { context: dir, dockerfile_inline: 'FROM scratch\nCOPY *.env /' } },
    }),
  })) {
    const commit = await curious.repository.push(`Use ${how}`, changes)
    t.equal((await curious.outcome(commit)).state, GitState.GIT_REJECTED, `${how} is rejected`)
    texts.push((await curious.git('logs')).stdout, JSON.stringify(await curious.status()))
    texts.push(JSON.stringify(await curious.repository.statuses(commit)))
  }

  const specs = await site.skein('service', 'inspect', 'curious_app')
  t.match(specs, INSIDE, 'the search covers the values of the spec')
  const [[host, id] = [site.via, '']] = await site.containers('curious_app')
  const imageId = await host.docker('inspect', '--format', '{{.Image}}', id)
  texts.push(image, specs, await host.docker('history', '--no-trunc', imageId))
  for (const command of ['git ls --format json', 'events --since 1h --until 0s', 'audit'])
    texts.push(await site.skein(...command.split(' ')))
  texts.push(...cluster.lab.hosts.map(each => readFileSync(cluster.logFile(each), 'utf8')))
  texts.push(JSON.stringify(site.alerts('curious')))
  const secrets = [OUTSIDE, 'SKNUSR-', curious.token, key.ageKey, registry.password]
  t.strictSame(
    secrets.filter(secret => texts.some(text => text.includes(secret))),
    [],
  )
})
