// A restarted agent has no route table until it reaches a manager. It can still switch the servers
// in HAProxy's files on and off, according to which endpoints it reaches.
import { type EndpointEntry, EndpointState } from '../../../proto/index.ts'
import { type HaproxyCommand, setServerState } from './socket/commands.ts'

/** Leaves a backend unchanged unless one of its servers is ready. */
export function steerCommands(
  config: string,
  endpoints: readonly EndpointEntry[],
): readonly HaproxyCommand[] {
  const states = new Map(endpoints.map(({ address, state }) => [address, state]))
  return config.split(/^(?=backend )/m).flatMap(section => {
    const [, backend] = /^backend (\S+)/.exec(section) ?? []
    const servers = [...section.matchAll(/^ {2}server (\S+) ([\d.]+):/gm)]
    const idsIn = (state: EndpointState): readonly string[] =>
      servers.flatMap(([, name, address = '']) =>
        states.get(address) === state ? `${backend}/${name}` : [],
      )
    const ready = idsIn(EndpointState.ENDPOINT_READY)
    const avoided = ready.length > 0 ? idsIn(EndpointState.ENDPOINT_UNCONFIRMED) : []
    return [
      ...ready.map(id => setServerState(id, true)),
      ...avoided.map(id => setServerState(id, false)),
    ]
  })
}
