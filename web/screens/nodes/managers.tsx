import { Eye, RefreshCw } from 'lucide-preact'
import { useEffect, useState } from 'preact/hooks'
import type { ManagerReport } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { control } from '../../live/call.ts'
import { useCall, useQuery } from '../../live/query.ts'
import { nodes, version } from '../../live/store.ts'
import { count, size } from '../../model/text.ts'
import { toleranceLine } from '../../model/tolerance.ts'
import { Action } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { Button } from '../../parts/button.tsx'
import { Command } from '../../parts/command.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'

const POLL_MS = 5_000

const COLUMNS: readonly Column<ManagerReport>[] = [
  {
    head: 'Name',
    cell: ({ nodeId, hostname, address }) => (
      <a href={`#/nodes/${nodeId}`}>{hostname || address}</a>
    ),
  },
  {
    head: 'State',
    cell: ({ facts, error }) =>
      facts ? (
        <Status
          look={facts.etcdError ? 'failed' : 'running'}
          text={facts.etcdError || facts.role}
        />
      ) : (
        <Status look="lost" text={error || 'not responding'} />
      ),
    className: 'words',
  },
  {
    head: 'Applied index',
    cell: ({ facts }) => facts?.appliedIndex.toLocaleString('en'),
    isExtra: true,
  },
  { head: 'Raft log size', cell: ({ facts }) => facts && size(facts.logBytes), isExtra: true },
  {
    head: 'Disk free',
    cell: ({ facts }) => facts && facts.diskFreeBytes >= 0 && size(facts.diskFreeBytes),
  },
  {
    head: 'Sync time (p99)',
    cell: ({ facts }) =>
      facts && facts.fsyncP99Us > 0 && `${(facts.fsyncP99Us / 1_000).toFixed(1)} ms`,
    isExtra: true,
  },
]

export function Managers() {
  const { data, error: failure, run } = useQuery(() => control.getManagerStatus({ all: true }), [])
  useEffect(() => {
    const timer = setInterval(run, POLL_MS)
    return () => clearInterval(timer)
  }, [])
  const managers = data?.managers ?? []
  const error = failure || (data?.trouble ?? '')
  return (
    <Page title="Managers" lead={data && managers.length > 0 && toleranceLine(data)}>
      {error !== '' && <p class="error">{error}</p>}
      <Table
        label="Managers"
        columns={COLUMNS}
        rows={managers}
        keyOf={({ address }) => address}
        empty={error === '' ? <Loading what="managers" /> : 'The managers’ status is unavailable.'}
      />
      <Allowed right="join">
        <Join />
      </Allowed>
      <p class="soft">
        The cluster’s state is at transaction {version.value.toLocaleString('en')}.
      </p>
    </Page>
  )
}

/**
 * Shows the commands for joining a node to the cluster. They are hidden until requested, because
 * the token alone is enough to join.
 */
function Join() {
  const { data: tokens, error, run } = useCall(() => control.getJoinTokens({}))
  const [before, setBefore] = useState(0)
  const show = (): void => {
    setBefore(nodes.value.length)
    run()
  }
  const [address = 'MANAGER:2377'] = tokens?.managerAddresses ?? []
  const arrived = nodes.value.length - before
  return (
    <Section title="Add a node">
      {error !== '' && <p class="error">{error}</p>}
      {!tokens && (
        <>
          <p class="soft">On the new host, install Skein and run the join command.</p>
          <div class="buttons">
            <Button icon={Eye} isPrimary onClick={show}>
              Show join commands
            </Button>
          </div>
        </>
      )}
      {tokens && (
        <div class="join">
          {(['worker', 'manager'] as const).map(role => (
            <div key={role}>
              <h3>As a {role}</h3>
              <Command line={`skein swarm join --token ${shellQuote(tokens[role])} ${address}`} />
            </div>
          ))}
          <p role="status">
            {arrived > 0
              ? `${count(arrived, 'node')} joined (${nodes.value.length} in total).`
              : 'Waiting for a node to join…'}
          </p>
          <div class="buttons">
            <Action
              label="Rotate tokens…"
              isDangerous
              icon={RefreshCw}
              title="Rotate the join tokens"
              verb="Rotate"
              command={
                'skein swarm join-token --rotate worker\nskein swarm join-token --rotate manager'
              }
              run={async () => {
                const { cluster } = await control.getCluster({})
                await control.updateCluster({
                  specVersion: cluster?.meta?.specVersion ?? 0,
                  spec: cluster?.spec ?? null,
                  rotateWorkerToken: true,
                  rotateManagerToken: true,
                })
                show()
                return 'Join tokens rotated; the old tokens are no longer valid'
              }}
            >
              <p>Nodes that have already joined are not affected.</p>
            </Action>
          </div>
        </div>
      )}
    </Section>
  )
}
