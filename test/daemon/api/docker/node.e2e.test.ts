// Goal: a node can initialize, lock, unlock and leave a cluster through the Docker API, as it can
// through Skein's API.
// Method: run the real docker CLI against a SkeinNode that uses real files.
import { execFileSync } from 'node:child_process'
import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import type { DaemonConfig } from '../../../../daemon/options.ts'
import {
  dockerSocketPath,
  nodeSocketPath,
  serveDocker,
} from '../../../../daemon/api/docker/listen.ts'
import { systemRandom } from '../../../../runtime/random.ts'
import {
  aConfig,
  aDaemon,
  clock,
  type Daemon,
  freePort,
  leads,
  noAudit,
  until,
} from '../../node-fixture.ts'
import { type Run, requestAt, dockerAt } from './fixture.ts'

async function serve(
  t: Test,
  config: DaemonConfig,
): Promise<Daemon & { readonly stop: () => Promise<void> }> {
  const daemon = aDaemon(t, config)
  const servers = await serveDocker(daemon.node, {
    config,
    clock,
    random: systemRandom,
    log: daemon.log,
    registry: new Registry(),
    audit: noAudit,
  })
  await daemon.node.start()
  const stop = async (): Promise<void> => {
    for (const server of servers) {
      server.close()
      server.closeAllConnections()
    }
    await daemon.node.stop()
  }
  t.teardown(stop)
  return { ...daemon, stop }
}

t.test('responds correctly before, between and after swarm init and swarm leave', async t => {
  const config = await aConfig(t)
  const path = dockerSocketPath(config.runDir)
  const docker = (line: string): Promise<Run> => dockerAt(path, line.split(' '))
  const first = await serve(t, config)
  t.equal(statSync(path).mode & 0o777, 0o660)
  t.match(
    (await docker('node ls')).stderr,
    /This node is not a swarm manager. Use "docker swarm init"/,
  )
  t.match((await docker('swarm leave')).stderr, /This node is not part of a swarm/)

  const made = await docker(
    'swarm init --advertise-addr 127.0.0.1 --autolock --task-history-limit 3',
  )
  t.equal(made.code, 0, made.stderr)
  t.match(made.stdout, /Swarm initialized: current node \(\S{25}\) is now a manager/)
  t.match(made.stdout, /docker swarm join --token SKNTKN-1-\S+ 127\.0\.0\.1:\d+/)
  await until(leads(first.node), 'the node to become leader')
  t.match(await requestAt(path, 'GET', '/swarm'), {
    json: { Spec: { Orchestration: { TaskHistoryRetentionLimit: 3 } } },
  })
  const cluster = first.node.membership?.managing?.manager.store.view(tx => tx.cluster())
  t.equal(cluster?.spec?.encryptNetworks, true)
  t.match((await docker('swarm init')).stderr, /This node is already part of a swarm/)
  t.match((await docker('swarm leave')).stderr, /--force/)
  const key = (await docker('swarm unlock-key -q')).stdout.trim()
  t.match(key, /^SKNKEY-1-/)
  t.same((await requestAt(path, 'POST', '/swarm/unlock', { UnlockKey: key })).json, {
    message: 'swarm is not locked',
  })

  await first.stop()
  const second = await serve(t, config)
  t.match(await requestAt(path, 'GET', '/info'), { json: { Swarm: { LocalNodeState: 'locked' } } })
  const wrong = await requestAt(path, 'POST', '/swarm/unlock', { UnlockKey: 'SKNKEY-1-wrong' })
  t.equal(wrong.status, 401)
  t.equal((await requestAt(path, 'POST', '/swarm/unlock', { UnlockKey: key })).status, 200)
  await until(leads(second.node), 'the node to become leader again')
  const left = await docker('swarm leave --force')
  t.equal(left.code, 0, left.stderr)
  t.match(await requestAt(path, 'GET', '/info'), {
    json: { Swarm: { LocalNodeState: 'inactive' } },
  })
})

t.test('TCP clients need a certificate signed by the CA', async t => {
  const dir = t.testdir()
  const port = await freePort()
  const openssl = (...args: string[]): void =>
    void execFileSync('openssl', args, { cwd: dir, stdio: 'ignore' })
  for (const name of ['ca', 'other'])
    openssl(
      ...`req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=${name} -keyout ${name}.key -out ${name}.pem`.split(
        ' ',
      ),
    )
  writeFileSync(join(dir, 'names'), 'subjectAltName=IP:127.0.0.1')
  for (const [name, ca] of [
    ['server', 'ca'],
    ['client', 'ca'],
    ['stranger', 'other'],
  ]) {
    openssl(
      ...`req -newkey rsa:2048 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.csr`.split(
        ' ',
      ),
    )
    openssl(
      ...`x509 -req -in ${name}.csr -CA ${ca}.pem -CAkey ${ca}.key -CAcreateserial -days 2 -extfile names -out ${name}.pem`.split(
        ' ',
      ),
    )
  }
  const file = (name: string): string => join(dir, name)
  const config = {
    ...(await aConfig(t)),
    dockerListen: `127.0.0.1:${port}`,
    dockerTlsCa: file('ca.pem'),
    dockerTlsCert: file('server.pem'),
    dockerTlsKey: file('server.key'),
  }
  await serve(t, config)
  const version = (who: string): Promise<Run> =>
    dockerAt(`tcp://127.0.0.1:${port}`, [
      '--tlsverify',
      `--tlscacert=${file('ca.pem')}`,
      `--tlscert=${file(`${who}.pem`)}`,
      `--tlskey=${file(`${who}.key`)}`,
      'version',
      '--format',
      '{{.Server.Platform.Name}}',
    ])
  t.match(await version('client'), { code: 0, stdout: 'Skein\n' })
  t.not((await version('stranger')).code, 0)
  // The per-node socket serves the swarm endpoints and forwards everything else to the local
  // engine, which does not exist in this test.
  const local = nodeSocketPath(config.runDir)
  t.equal((await requestAt(local, 'GET', '/containers/json')).status, 503)
  t.match((await requestAt(local, 'GET', '/nodes')).json, { message: /not a swarm manager/ })
})
