// Goal: a published port that sends a PROXY header behaves like a normal connection. Either side
// may half-close first, a slow receiver applies backpressure, an unresponsive task is skipped, and
// a draining task keeps its connections.
// Method: use real local sockets, with servers on loopback addresses as tasks.
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { proxyHeader } from '../../../agent/network/ports/proxy-header.ts'
import { task, portOf, published, answered, firstWord } from './relay-fixture.ts'

const SIGNATURE = '0d0a0d0a000d0a515549540a'
const HEADER_BYTES = 28

/** Responds to the PROXY header with a name, then echoes all further data. */
const says = (name: string) => (socket: Socket) => {
  socket.once('data', header => {
    socket.write(header.length === HEADER_BYTES ? name : 'no header')
    socket.on('data', data => socket.write(data))
  })
}
t.test('the header follows the PROXY protocol format', async t => {
  const header = proxyHeader(
    { address: '203.0.113.7', port: 51_000 },
    { address: '10.0.0.5', port: 80 },
  )
  t.equal(header.toString('hex'), `${SIGNATURE}2111000ccb0071070a000005c7380050`)
  const ipv6 = proxyHeader({ address: 'fe80::7%eth0', port: 51_000 }, { address: '::1', port: 80 })
  const addresses = `fe80${'0'.repeat(27)}7${'0'.repeat(31)}1`
  t.equal(ipv6.toString('hex'), `${SIGNATURE}21210024${addresses}c7380050`)
})

t.test(
  'the task receives the client’s address and all data, and can still respond afterwards',
  async t => {
    const server = await task(t, '127.0.0.2', 0, socket => {
      const heard: Buffer[] = []
      socket
        .on('data', (data: Buffer) => heard.push(data))
        .on('end', () => socket.end(Buffer.concat(heard)))
    })
    const { ask, to, port } = await published(t, portOf(server))
    await to('127.0.0.2')
    const client = await ask()
    const own = { address: '127.0.0.1', port: client.localPort ?? 0 }
    client.end('all of it')
    const answer = await buffer(client)
    const expected = proxyHeader(own, { address: '127.0.0.1', port })
    t.equal(answer.toString('latin1'), expected.toString('latin1') + 'all of it')
  },
)

t.test(
  'skips a task that refuses connections, and refuses the connection if all tasks do',
  async t => {
    const server = await task(t, '127.0.0.3', 0, says('three'))
    const { ask, to, results } = await published(t, portOf(server))
    await to('127.0.0.2', '127.0.0.3')
    for (let i = 0; i < 4; i++) {
      const client = await ask()
      t.equal(await firstWord(client), 'three')
      client.destroy()
    }
    await to('127.0.0.2')
    await t.rejects(answered(ask()), { code: 'ECONNRESET' })
    t.same(results, ['passed', 'passed', 'passed', 'passed', 'refused'])
  },
)

t.test('a draining task keeps its connections, which are reset when the task is gone', async t => {
  const server = await task(t, '127.0.0.2', 0, says('two'))
  await task(t, '127.0.0.3', portOf(server), says('three'))
  const { ask, to, holder } = await published(t, portOf(server))
  await to('127.0.0.2')
  const old = await ask()
  t.equal(await firstWord(old), 'two')
  await to('127.0.0.3')
  const young = await ask()
  t.equal(await firstWord(young), 'three')
  old.write('still there?')
  t.equal(await firstWord(old), 'still there?')
  holder.gone(new Set(['127.0.0.2']))
  t.match((await once(old, 'error'))[0], { code: 'ECONNRESET' })
  young.write('and you?')
  t.equal(await firstWord(young), 'and you?')
  young.destroy()
})

t.test('applies backpressure to the client while the task is not reading', async t => {
  const total = 32 * 2 ** 20
  let take = (): void => undefined
  const taken = new Promise<number>(resolve => {
    void task(t, '127.0.0.4', 0, socket => {
      socket.pause()
      take = () => void buffer(socket).then(all => resolve(all.length))
    }).then(async server => {
      const { ask, to } = await published(t, portOf(server))
      await to('127.0.0.4')
      const client = await ask()
      const piece = Buffer.alloc(2 ** 20)
      let written = 0
      for (let i = 0; i < 32; i++) client.write(piece, () => (written += piece.length))
      client.end()
      await sleep(500)
      t.ok(written < total / 2, `${written} of ${total} bytes were sent`)
      take()
    })
  })
  t.equal(await taken, total + HEADER_BYTES)
})

t.test('connections above the limit are refused', async t => {
  const server = await task(t, '127.0.0.2', 0, says('two'))
  const { ask, to, results } = await published(t, portOf(server), 1)
  await to('127.0.0.2')
  const client = await ask()
  await firstWord(client)
  await t.rejects(answered(ask()), { code: 'ECONNRESET' })
  t.same(results, ['passed', 'full'])
  client.destroy()
})
