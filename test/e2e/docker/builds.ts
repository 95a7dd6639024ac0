// Tests that build images and roll them out. They must pass on any cluster, whichever image store
// its engines use.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import type { Cluster } from '../../support/cluster.ts'

const IMAGE = 'skein/tools:1'
const QUICK = '--stop-signal SIGKILL --update-monitor 200ms --update-parallelism 0'

/**
 * Runs a script on a host, with the newest docker CLI pointed at the cluster socket.
 * @throws Error with the output if the script fails
 */
async function typed(host: Host, script: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec(['bash', '-c', `set -e; ${script}`], {
    timeoutMs: 180_000,
    env: {
      DOCKER_HOST: 'unix:///run/skein/skein.sock',
      DOCKER_CONFIG: join(host.dir, 'builds-config'),
      BUILDKIT_PROGRESS: 'plain',
      COMPOSE_PROGRESS: 'plain',
    },
  })
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
  return stdout.trimEnd()
}

/**
 * Builds an image, runs it on every node, rebuilds it under the same name and updates the service.
 * Also covers Compose, build secrets and the build cache.
 */
export async function buildsRunEverywhere(t: Test, cluster: Cluster): Promise<void> {
  const { hosts } = cluster.lab
  const [h1, h2] = hosts
  if (!h1 || !h2) throw new Error('the lab has too few hosts')
  const dir = join(h2.dir, 'project')
  mkdirSync(dir, { recursive: true })
  const write = (name: string, text: string): void => writeFileSync(join(dir, name), text)
  /** Returns the content of /text in each container whose name begins with `name`. */
  const texts = async (name: string): Promise<string> => {
    const told = hosts.map(async host => {
      const ids = await host.docker('ps', '-q', '--filter', `name=^/${name}`)
      const each = ids.split('\n').filter(Boolean)
      return Promise.all(each.map(id => host.docker('exec', id, 'cat', '/text')))
    })
    return (await Promise.all(told)).flat().join()
  }
  const all = (text: string): string => hosts.map(() => text).join()
  write('Dockerfile', `FROM ${IMAGE}\nCOPY text ignored* /\n`)
  write('.dockerignore', 'ignored\n')
  write('ignored', 'x')

  await t.test(
    'a built image runs on every node, and so does a rebuild with the same name',
    async t => {
      write('text', 'one')
      await typed(h2, `docker build -t built:1 ${dir}`)
      const spread = `--replicas ${hosts.length} --replicas-max-per-node 1`
      await typed(h2, `docker service create --name built ${spread} ${QUICK} built:1 sleep 1000`)
      t.equal(await texts('built\\.'), all('one'))
      write('text', 'two')
      await typed(h1, `docker build -t built:1 ${dir}`)
      await typed(h2, 'docker service update --force built')
      t.equal(await texts('built\\.'), all('two'))
      const ids = await typed(
        h2,
        `docker images -q --no-trunc built:1; docker image inspect -f '{{.Id}}' built:1
      docker inspect -f '{{.Image}}' $(docker ps -q --filter name=built)`,
      )
      t.equal(new Set(ids.split('\n')).size, 1, `every command shows the same image ID: ${ids}`)
      t.equal(
        await typed(h2, 'docker run --rm built:1 ls /ignored 2> /dev/null || echo none'),
        'none',
      )
      await typed(h2, 'docker service rm built')
    },
  )

  await t.test(
    'build secrets are not stored in the image, and all managers share the build cache',
    async t => {
      const log = 'RUN --mount=type=secret,id=word wc -c < /run/secrets/word > /text'
      write('secret.Dockerfile', `FROM ${IMAGE}\n${log}\n`)
      write('word', 'sesame')
      const build = `docker build -f ${dir}/secret.Dockerfile --secret id=word,src=${dir}/word -t secret:1 ${dir} 2>&1`
      const cached = /\] RUN .*\n#\d+ CACHED/
      t.notMatch(await typed(h2, build), cached)
      t.match(await typed(h1, build), cached)
      t.equal(await typed(h1, 'docker run --rm secret:1 cat /text'), '6')
      t.match(await typed(h1, 'docker buildx du && docker builder prune -af'), /Total:/)
    },
  )

  await t.test('the classic builder works, even on a cluster network', async t => {
    write('classic.Dockerfile', `FROM ${IMAGE}\nRUN ping -c 1 -W 5 peer > /text\n`)
    const said = await typed(
      h2,
      `docker network create lan && docker run -d --name peer --network lan ${IMAGE} sleep 1000
      DOCKER_BUILDKIT=0 docker build --network lan -f ${dir}/classic.Dockerfile -t classic:1 ${dir}
      docker run --rm classic:1 cat /text && docker rm -f peer && docker network rm lan`,
    )
    t.match(said, / 0% packet loss/)
  })

  await t.test('docker compose up --build uses the current files', async t => {
    write('compose.yml', 'services: { web: { build: ., command: sleep 1000, init: true } }\n')
    for (const text of ['three', 'four']) {
      write('text', text)
      await typed(h2, `docker compose -f ${dir}/compose.yml up --build -d`)
      t.equal(await texts('project-web-1'), text)
    }
    await typed(h2, `docker compose -f ${dir}/compose.yml down -t 0 --rmi local`)
  })

  await deploysBuilds(t, cluster, dir)
}

/** Tests `skein deploy` with a Compose file that was written for a single host. */
export async function deploysBuilds(t: Test, cluster: Cluster, dir: string): Promise<void> {
  const { hosts } = cluster.lab
  const [h1] = hosts
  if (!h1) throw new Error('the lab has too few hosts')
  mkdirSync(join(dir, 'conf'), { recursive: true })
  const write = (name: string, text: string): void => writeFileSync(join(dir, name), text)
  const deploy = `${cluster.command('--progress', 'plain', 'deploy').join(' ')}`

  await t.test('a Compose file with build: and local directories runs on every node', async t => {
    write('Dockerfile', `FROM ${IMAGE}\nCOPY text /\nENTRYPOINT ["false"]\n`)
    write('text', 'five')
    write('conf/greeting', 'hello')
    write('conf/empty', '')
    write(
      'stack.yml',
      `name: shop
services:
  web:
    build: .
    entrypoint: ""
    command: sleep 1000
    init: true
    volumes: ["./conf:/conf:ro"]
    tmpfs: ["/scratch:exec,size=1m,uid=5"]
    logging: { options: { max-size: 1m } }
    deploy:
      replicas: ${hosts.length}
      placement: { max_replicas_per_node: 1 }
      update_config: { parallelism: 0, monitor: 200ms }
`,
    )
    await typed(h1, `${deploy} ${dir}/stack.yml`)
    const inside =
      'cat /text /conf/greeting /conf/empty; stat -c %u /scratch; ls /conf; touch /conf/x 2>&1'
    for (const host of hosts) {
      const id = await host.docker('ps', '-q', '--filter', 'name=^/shop_web')
      const { stdout } = await host.exec(['docker', 'exec', id, 'sh', '-c', inside], {})
      t.match(stdout, /^fivehello5\nempty\ngreeting\n.*Read-only file system/)
    }
    write('text', 'six')
    await typed(h1, `${deploy} --build ${dir}/stack.yml`)
    for (const host of hosts) {
      const id = await host.docker('ps', '-q', '--filter', 'name=^/shop_web')
      t.equal(await host.docker('exec', id, 'cat', '/text'), 'six')
    }
    await typed(h1, `${cluster.command('stack', 'rm', 'shop').join(' ')}`)
  })
}
