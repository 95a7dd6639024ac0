// A key-value service that runs as three or more processes. Each process stores all the data and
// serves any client. For the second and third, replace `1 8001` with `2 8002` and `3 8003`:
//
//   node kv.mjs 1 8001 1=127.0.0.1:7001 2=127.0.0.1:7002 3=127.0.0.1:7003
//   curl -X PUT -d red http://127.0.0.1:8001/keys/colour
//   curl http://127.0.0.1:8002/keys/colour
//
// To add a fourth member, run `node kv.mjs 4 8004 4=127.0.0.1:7004 --join` and register it with
// the leader:
//   curl -X PUT -d 127.0.0.1:7004 http://127.0.0.1:8001/members/4
// With `--tls DIR`, members communicate over TLS. DIR must contain key.pem, cert.pem and ca.pem,
// and the certificates must be issued for the host name `members`.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import { RaftError, RaftNode } from 'raft-ts'
import { nodeFs } from 'raft-ts/storage'
import { systemClock, TcpTransport } from 'raft-ts/tcp'

/**
 * The replicated state. Each log entry is `[key, value]`; the value is omitted when the key is
 * deleted.
 */
class Values {
  map = new Map()

  apply(entries) {
    return entries.map(({ data }) => {
      const [key, value] = JSON.parse(Buffer.from(data))
      return value === undefined ? this.map.delete(key) : this.map.set(key, value).has(key)
    })
  }

  snapshot() {
    return Buffer.from(JSON.stringify([...this.map]))
  }

  restore(snapshot) {
    this.map = new Map(JSON.parse(Buffer.from(snapshot)))
  }
}

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    join: { type: 'boolean', default: false },
    tls: { type: 'string' },
    dir: { type: 'string', default: '.' },
  },
})
const [id, port, ...list] = positionals
const members = list.map(word => {
  const [number, address] = word.split('=')
  return { id: Number(number), address, learner: false }
})
const self = members.find(member => member.id === Number(id))
if (self === undefined) throw new Error('usage: node kv.mjs ID HTTP-PORT ID=HOST:PORT...')

const pem = name => readFileSync(`${flags.tls}/${name}.pem`)
const tls = flags.tls && { key: pem('key'), cert: pem('cert'), ca: pem('ca'), servername: 'members' }
const log = { info: console.error, warn: console.error, error: console.error }
const transport = await TcpTransport.listen({
  id: self.id,
  listen: self.address,
  clusterId: 'kv',
  log,
  ...(tls && { tls }),
})
const stateMachine = new Values()
const dir = `${flags.dir}/kv-${id}`
const isNew = !flags.join && !(await RaftNode.hasState(nodeFs, dir))
const node = await RaftNode.open(
  {
    id: self.id,
    clusterId: 'kv',
    dir,
    fs: nodeFs,
    clock: systemClock,
    random: Math.random,
    stateMachine,
    forwardProposals: true,
    log,
    send: transport.send,
    onChange: status => transport.setMembers(status.members),
    onFatal: error => {
      console.error(error)
      process.exit(1)
    },
  },
  isNew ? { bootstrap: members } : {},
)
transport.attach(node)

const write = (...entry) => node.propose(Buffer.from(JSON.stringify(entry)))
const ROUTES = {
  'GET keys': async key => {
    await node.readIndex() // wait until all writes that precede this request are applied locally
    return stateMachine.map.get(key)
  },
  'PUT keys': async (key, value) => (await write(key, value)).result,
  'DELETE keys': async key => (await write(key)).result,
  'GET members': () => node.status(),
  'PUT members': async (member, address) => {
    await node.addMember({ id: Number(member), address, learner: true })
    await node.promoteMember(Number(member))
    return true
  },
  'DELETE members': async member => (await node.removeMember(Number(member))) ?? true,
}

async function respond(request, response) {
  const [, kind, name = ''] = request.url.split('/').map(decodeURIComponent)
  try {
    const answer = await ROUTES[`${request.method} ${kind}`]?.(name, await text(request))
    response.statusCode = answer === undefined ? 404 : 200
    response.end(typeof answer === 'string' ? answer : JSON.stringify(answer))
  } catch (error) {
    // Set and delete are idempotent, so a client can retry even if the outcome is unknown.
    response.statusCode = error instanceof RaftError ? 503 : 500
    response.end(JSON.stringify({ code: error.code, leader: error.leader, message: error.message }))
  }
}

const server = createServer((request, response) => void respond(request, response))
server.listen(Number(port), '127.0.0.1', () => console.log(`member ${id} serves port ${port}`))

async function stop() {
  server.close()
  await node.stop()
  await transport.close()
}

process.once('SIGTERM', () => void stop())
