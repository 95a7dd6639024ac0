// Preloaded into each daemon through NODE_OPTIONS. On request over a unix socket it forces a
// garbage collection and reports the heap, pending timers and file descriptors. It does nothing in
// between, so the daemon runs as it does in production.
import { readdirSync, readlinkSync } from 'node:fs'
import { globalAgent } from 'node:http'
import { Session } from 'node:inspector/promises'
import { createServer } from 'node:net'
import { getHeapSpaceStatistics, writeHeapSnapshot } from 'node:v8'

const path = process.env.SKEIN_SOAK_PROBE
// Node processes that the daemon starts must not take over the socket.
delete process.env.SKEIN_SOAK_PROBE

if (path) {
  const server = createServer({ allowHalfOpen: true }, socket => {
    socket.on('error', () => socket.destroy())
    socket.once('data', request => {
      inspect(JSON.parse(request.toString())).then(
        result => socket.end(JSON.stringify(result)),
        error => socket.end(JSON.stringify({ error: String(error.stack) })),
      )
    })
  })
  server.listen(path).unref()
}

async function inspect({ withTimers, snapshotFile }) {
  const session = new Session()
  session.connect()
  try {
    // An idle keep-alive connection to the engine comes and goes with the agent's polls.
    for (const socket of Object.values(globalAgent.freeSockets).flat()) socket.destroy()
    const descriptors = openDescriptors()
    const timers = withTimers ? await pendingTimers(session) : []
    await session.post('HeapProfiler.collectGarbage')
    // Machine code comes and goes with V8's optimizer and holds no data of the program.
    const spaces = getHeapSpaceStatistics().filter(space => !space.space_name.startsWith('code'))
    const heapBytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0)
    const bufferBytes = process.memoryUsage().arrayBuffers
    if (snapshotFile) writeHeapSnapshot(snapshotFile)
    return { heapBytes, bufferBytes, timers, descriptors }
  } finally {
    session.disconnect()
  }
}

function openDescriptors() {
  return readdirSync('/proc/self/fd').flatMap(fd => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`)
    } catch {
      // The descriptor of the listing itself is closed by now.
      return []
    }
  })
}

/** Searches the heap, because process.getActiveResourcesInfo() omits unreferenced timers. */
async function pendingTimers(session) {
  const objectGroup = 'soak'
  const { result } = await session.post('Runtime.evaluate', {
    expression: '(t => (clearTimeout(t), Object.getPrototypeOf(t)))(setTimeout(() => {}, 1))',
    objectGroup,
  })
  const { objects } = await session.post('Runtime.queryObjects', {
    prototypeObjectId: result.objectId,
    objectGroup,
  })
  const described = await session.post('Runtime.callFunctionOn', {
    objectId: objects.objectId,
    functionDeclaration: describeTimers.toString(),
    returnByValue: true,
  })
  await session.post('Runtime.releaseObjectGroup', { objectGroup })
  return described.result.value
}

function describeTimers() {
  return this.filter(timer => timer._destroyed === false && timer._onTimeout).map(timer => {
    const source = String(timer._onTimeout).replace(/\s+/g, ' ').slice(0, 70)
    return `${Math.round(timer._idleTimeout)} ms: ${source}`
  })
}
