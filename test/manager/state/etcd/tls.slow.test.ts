// Goal: a manager connects to etcd over mutual TLS by IP address or by name, and rejects a server
// whose certificate does not cover that address.
// Method: run a real etcd with a certificate for 127.0.0.1 and localhost that also listens on
// 127.0.0.2. The client runs in a child process, on this Node.js and on the one in the packages.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { nodeProgram } from '../../../../deploy/package/tree.ts'
import { freePort } from '../../../daemon/node-fixture.ts'
import { runOk } from '../../../lab/run.ts'
import { EtcdServer, etcdSkipReason } from './server.ts'

const CLIENT = `
import { readFileSync } from 'node:fs'
import { EtcdClient } from './manager/state/etcd/client.ts'
import { systemClock } from './runtime/clock.ts'
const [cert, key, ...endpoints] = process.argv.slice(1)
const pems = { caPem: readFileSync(cert), certPem: readFileSync(cert), keyPem: readFileSync(key) }
for (const endpoint of endpoints) {
  const client = new EtcdClient({ endpoints: [endpoint], prefix: '/skein', ...pems }, systemClock)
  console.log(await client.get('/skein/a').then(() => 'connected', error => error.message))
  client.close()
}`

t.test('TLS to etcd', { skip: etcdSkipReason() }, async t => {
  const dir = t.testdir()
  const [cert, key] = [join(dir, 'cert'), join(dir, 'key')]
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=etcd
    -addext subjectAltName=IP:127.0.0.1,DNS:localhost`.split(/\s+/)
  execFileSync('openssl', [...request, '-keyout', key, '-out', cert], { stdio: 'ignore' })
  const port = await freePort()
  const url = (host: string): string => `https://${host}:${port}`
  const flags = [`--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${cert}`]
  await EtcdServer.up(t, [...flags, '--client-cert-auth'], [url('127.0.0.1'), url('127.0.0.2')])

  for (const node of [process.execPath, nodeProgram()]) {
    const script = ['--conditions=development', '--input-type=module', '-e', CLIENT]
    const endpoints = ['127.0.0.1', 'localhost', '127.0.0.2'].map(url)
    const output = await runOk([node, ...script, cert, key, ...endpoints], { timeoutMs: 120_000 })
    const [byAddress, byName, uncovered] = output.split('\n')
    t.equal(byAddress, 'connected', node)
    t.equal(byName, 'connected', node)
    t.match(uncovered, /ERR_TLS_CERT_ALTNAME_INVALID|does not match certificate/, node)
  }
})
