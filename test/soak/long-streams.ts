// Streams that stay open throughout the load and idle phases, and must still deliver data
// afterwards.
import { disconnectAll } from './clients/clients.ts'
import { Feed } from './clients/feed.ts'
import { BASE, type World, connectAll } from './fixtures.ts'
import { exec } from './scenarios/containers.ts'

export interface LongStreams {
  /**
   * Triggers output on every stream.
   * @returns an error message for each stream, or '' if the output arrived
   */
  verify(marker: string): Promise<ReadonlyMap<string, string>>
  close(): Promise<void>
}

/**
 * Opens streams through one follower to a container on the other follower, because this is the
 * longest relay path.
 */
export async function openLongStreams({ bed, fixtures }: World): Promise<LongStreams> {
  const clients = connectAll(bed, fixtures)
  const [, { docker, https, rpc, remoteRpc }, other] = clients
  const container =
    fixtures.tasks.find(({ nodeId }) => nodeId === other.daemon.nodeId)?.containerId ?? ''
  const get = (path: string) => ({ method: 'GET', path })
  const shell = await https.openWebSocket(`/api/shell?container=${container}`).catch(failed)
  const feeds: Readonly<Record<string, Feed>> = {
    'docker events': await docker.open(get('/events?filters={"type":["container"]}')).catch(failed),
    'docker logs -f': await https
      .open(get(`/containers/${container}/logs?stdout=1&follow=1`))
      .catch(failed),
    'skein logs -f': remoteRpc.open('Logs.subscribe', {
      targets: [BASE],
      query: { follow: true, stdout: true, tail: -1 },
    }),
    watch: rpc.open('Control.watch', { kinds: ['secret'] }),
    'console changes': await https.open(get('/api/stream')).catch(failed),
    'console logs': await https.openWebSocket(`/api/logs?of=${BASE}&follow`).catch(failed),
    'console shell': shell,
  }
  return {
    async verify(marker) {
      const { control } = other.rpc
      // Split the marker with empty quotes, so that only the command's output matches it, not the
      // terminal's echo of the input.
      shell.write(`echo ${marker.slice(0, 1)}''${marker.slice(1)}\n`)
      await exec(other.docker, container, `echo ${marker} > /proc/1/fd/1`)
      await control.createSecret({
        spec: { annotations: { name: marker }, data: Buffer.from('x') },
      })
      const results = await Promise.all(
        Object.entries(feeds).map(([name, feed]) =>
          feed.until(marker).then(
            () => [name, ''] as const,
            (error: Error) => [name, error.message] as const,
          ),
        ),
      )
      await control.removeSecret({ id: marker })
      return new Map(results)
    },
    async close() {
      // Exit the shell explicitly, because the engine would otherwise leave it running in the
      // container.
      shell.write('exit\n')
      await shell.ended().catch(() => undefined)
      for (const feed of Object.values(feeds)) feed.close()
      disconnectAll(clients)
    },
  }
}

/** A stream that could not be opened fails its check, but does not stop the soak test. */
function failed(error: Error): Feed {
  const feed = new Feed(() => undefined)
  feed.end(error.message)
  return feed
}
