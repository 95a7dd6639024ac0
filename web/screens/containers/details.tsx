// The cards that show a container's settings.
import { useState } from 'preact/hooks'
import { shellQuote } from '../../../runtime/text.ts'
import type { QueryState } from '../../live/query.ts'
import type { ContainerView } from '../../model/containers.ts'
import { hidden } from '../../../services/permissions/docker-field.ts'
import { CONTAINER_INSPECT } from '../../../services/permissions/docker-requests.ts'
import { HIDDEN } from '../../../services/permissions/field.ts'
import { commandText } from '../../../services/format/masking.ts'
import { count, size } from '../../model/text.ts'
import { Alert } from '../../parts/alert.tsx'
import { Command } from '../../parts/command.tsx'
import { Environment, RevealButton } from '../../parts/environment.tsx'
import { Facts } from '../../parts/facts.tsx'
import { Loading } from '../../parts/loading.tsx'
import { CodeName, Name } from '../../parts/name.tsx'
import { Section } from '../../parts/section.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { ContainerPorts, NodeLink } from './container-table.tsx'
import type { InspectedContainer, InspectedEndpoint, InspectedMount } from './inspect.ts'

const code = (text: string) => text && <CodeName name={text} />

/** Docker Engine reports the year 1 for an event that has not happened. */
const ago = (time = '') => Date.parse(time) > 0 && <Ago atMs={Date.parse(time)} />

export function Details({
  view,
  inspected,
}: {
  readonly view: ContainerView
  readonly inspected: InspectedContainer | undefined
}) {
  const { task, ports } = view
  const { State: state, Config: config, HostConfig: host, Path: path, Args: args } = inspected ?? {}
  const { Name: policy, MaximumRetryCount: retries } = host?.RestartPolicy ?? {}
  const hasExited = task.container === 'exited'
  return (
    <Section title="Details">
      <Facts
        facts={[
          ['Image', code(task.image)],
          ['Node', task.nodeId && <NodeLink id={task.nodeId} />],
          [
            'Ports',
            ports.length > 0 && task.container === 'running' && <ContainerPorts view={view} />,
          ],
          ['Command', path && <MaskedCommand key="command" words={[path, ...(args ?? [])]} />],
          ['User', config?.User],
          ['Restart policy', retries ? `${policy}, at most ${count(retries, 'time')}` : policy],
          ['Restarts', inspected?.RestartCount],
          ['CPU limit', host?.NanoCpus && count(host.NanoCpus / 1e9, 'CPU')],
          ['Memory limit', host?.Memory && size(host.Memory, 1_024)],
          ['Created', <Ago key="created" atMs={task.createdMs} />],
          ['Started', ago(state?.StartedAt)],
          ['Exited', hasExited && ago(state?.FinishedAt)],
          ['Result', hasExited && view.lastExit],
          ['Error', state?.Error],
          ['ID', code(task.containerId.slice(0, 12))],
        ]}
      />
    </Section>
  )
}

function MaskedCommand({ words }: { readonly words: readonly string[] }) {
  const [isRevealed, setRevealed] = useState(false)
  const text = commandText(words)
  return (
    <>
      {code(isRevealed ? text : HIDDEN)}{' '}
      {text !== HIDDEN && <RevealButton isRevealed={isRevealed} setRevealed={setRevealed} />}
    </>
  )
}

const MOUNTS: readonly Column<InspectedMount>[] = [
  { head: 'Path', cell: mount => code(mount.Destination) },
  {
    head: 'Source',
    cell: ({ Name: name, Source: source }) =>
      name ? (
        <a href={`#/volumes/${encodeURIComponent(name)}`}>
          {code(name.replace(/^([\da-f]{12})[\da-f]{52}$/, '$1'))}
        </a>
      ) : (
        code(source)
      ),
  },
  { head: 'Type', cell: mount => mount.Type, isExtra: true },
  { head: 'Access', cell: mount => (mount.RW ? 'read-write' : 'read-only') },
]

const NETWORKS: readonly Column<readonly [name: string, endpoint: InspectedEndpoint]>[] = [
  { head: 'Network', cell: ([name]) => <Name>{name}</Name> },
  {
    head: 'Address',
    cell: ([, endpoint]) =>
      code([endpoint.IPAddress, endpoint.GlobalIPv6Address].filter(Boolean).join(', ')),
  },
  { head: 'Aliases', cell: ([, endpoint]) => endpoint.Aliases?.join(', '), isExtra: true },
]

export function Settings({
  name,
  inspect: { data, error },
}: {
  readonly name: string
  readonly inspect: QueryState<InspectedContainer | undefined>
}) {
  if (!data)
    return (
      <Section title="Settings">
        {error === '' ? <Loading what="settings" /> : <Alert text={error} />}
      </Section>
    )
  return (
    <>
      <Section title="Environment">
        <Environment entries={data.Config.Env ?? []} />
      </Section>
      <div class="columns">
        <Section title="Mounts">
          <Table
            label="Mounts"
            columns={MOUNTS}
            rows={data.Mounts ?? []}
            keyOf={mount => mount.Destination}
            empty="No volumes or host paths are mounted."
          />
        </Section>
        <Section title="Networks">
          <Table
            label="Networks"
            columns={NETWORKS}
            rows={Object.entries(data.NetworkSettings.Networks ?? {})}
            keyOf={([network]) => network}
            empty="The container is not connected to a network."
          />
        </Section>
      </div>
      <RawInspect name={name} inspected={data} />
    </>
  )
}

function RawInspect({
  name,
  inspected,
}: {
  readonly name: string
  readonly inspected: InspectedContainer
}) {
  const [isRevealed, setRevealed] = useState(false)
  return (
    <Section title="Inspect">
      <details class="container-inspect">
        <summary>Show JSON</summary>
        <RevealButton isRevealed={isRevealed} setRevealed={setRevealed} />
        <pre role="group" aria-label="Inspect output" tabIndex={0}>
          {JSON.stringify(isRevealed ? inspected : hidden(CONTAINER_INSPECT, inspected), null, 2)}
        </pre>
      </details>
      <Command line={`docker inspect ${shellQuote(name)}`} />
    </Section>
  )
}
