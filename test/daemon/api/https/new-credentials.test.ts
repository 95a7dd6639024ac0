// Goal: a manager accepts a token whose creation it has not applied yet.
// Method: remove the token from the store, and put it back when the manager catches up.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { Client, Metadata, credentials } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { NewCredentials } from '../../../../daemon/api/https/new-credentials.ts'
import { parseUserToken } from '../../../../proto/user-token.ts'
import { startHttpsApi } from './fixture.ts'

async function laggingManager(t: Test) {
  const leader = { isReachable: true, reads: 0 }
  const catchUp = async (): Promise<void> => {
    leader.reads++
    if (!leader.isReachable) throw new Error('no quorum')
    await api.store.update(tx => tx.create('credential', credential))
  }
  const api = await startHttpsApi(t, undefined, undefined, {}, { catchUp })
  const token = await api.tokenOf('ci', 'viewer')
  const credential = api.store.view(tx => tx.get('credential', parseUserToken(token)!.id))!
  await api.store.update(tx => tx.delete('credential', credential.id))
  return { ...api, token, leader }
}

t.test('an HTTP request waits for a new token, and not for a known one', async t => {
  const { ask, token, leader } = await laggingManager(t)
  leader.isReachable = false
  t.equal((await ask('GET /services', { token })).status, 401)
  leader.isReachable = true
  t.equal((await ask('GET /services', { token })).status, 200)
  t.equal((await ask('GET /services', { token })).status, 200)
  t.equal(leader.reads, 2)
})

t.test('a call from the CLI waits for a new token', async t => {
  const { command, close, token } = await laggingManager(t)
  const server = createServer(command)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const client = new Client(address, credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 })
  t.teardown(() => {
    client.close()
    close()
    server.close()
  })
  const metadata = new Metadata()
  metadata.set('authorization', `Bearer ${token}`)
  const raw = (bytes: Buffer): Buffer => bytes
  const path = '/skein.v1.Control/ListServices'
  const error = await new Promise(resolve => {
    client.makeUnaryRequest(path, raw, raw, Buffer.alloc(0), metadata, resolve)
  })
  t.equal(error, null)
})

t.test('requests that arrive during a read share the next one', async t => {
  const { store } = await startHttpsApi(t)
  const reads: (() => void)[] = []
  const waiting = new NewCredentials({
    store: () => store,
    hasLeader: () => true,
    catchUp: () => new Promise(resolve => void reads.push(resolve)),
  })
  const first = waiting.replicated('a')
  await setImmediate()
  const later = Promise.all(['b', 'c', 'd'].map(id => waiting.replicated(id)))
  reads[0]!()
  await first
  t.equal(await Promise.race([later, setImmediate('waiting')]), 'waiting')
  reads[1]!()
  await later
  t.equal(reads.length, 2)
})
