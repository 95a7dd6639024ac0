import { ArrowDown, ArrowUp, History, Play, Tag, Trash2 } from 'lucide-preact'
import { type Node, NodeAvailability, NodeRole, NodeState } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { changeNode } from '../../live/edit.ts'
import { eventsPath } from '../../model/moment.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { DrainAction } from './drain-dialog.tsx'

export const labelsOf = ({ spec }: Node): readonly string[] =>
  Object.entries(spec?.annotations?.labels ?? {}).map(([key, value]) => `${key}=${value}`)

export function NodeActions({ node, name }: { readonly node: Node; readonly name: string }) {
  const { id, spec, status } = node
  const availability = spec?.availability ?? NodeAvailability.ACTIVE
  const isManager = node.role === NodeRole.MANAGER
  const isDown = status?.state === NodeState.DOWN || status?.state === NodeState.DISCONNECTED
  return (
    <>
      <Allowed right="nodes">
        {availability !== NodeAvailability.DRAIN && <DrainAction node={node} label="Drain…" />}
        {availability !== NodeAvailability.ACTIVE && (
          <Action
            label="Activate…"
            icon={Play}
            isPrimary={availability === NodeAvailability.DRAIN}
            title={`Activate ${name}`}
            command={`skein node update --availability active ${shellQuote(name)}`}
            run={async () => {
              await changeNode(node, () => ({ availability: NodeAvailability.ACTIVE }))
              return `${name}: activated`
            }}
          >
            <p>
              The node will accept new tasks again. Tasks that moved to other nodes are not moved
              back.
            </p>
          </Action>
        )}
        <Labels node={node} name={name} />
      </Allowed>
      <LinkButton href={`#${eventsPath(undefined, name)}`} icon={History}>
        Events
      </LinkButton>
      <Allowed right="cluster">
        <Action
          icon={isManager ? ArrowDown : ArrowUp}
          label={isManager ? 'Demote…' : 'Promote…'}
          title={isManager ? `Demote ${name} to worker` : `Promote ${name} to manager`}
          command={`skein node ${isManager ? 'demote' : 'promote'} ${shellQuote(name)}`}
          run={async () => {
            await changeNode(node, () => ({ role: isManager ? NodeRole.WORKER : NodeRole.MANAGER }))
            return `${name}: changing role to ${isManager ? 'worker' : 'manager'}`
          }}
        >
          <p>
            {isManager
              ? 'The node will discard its copy of the cluster state. Its tasks keep running.'
              : 'The node will store a copy of the cluster state and can become the leader. Unless the state is in etcd, an odd number of managers is recommended.'}
          </p>
        </Action>
        {isDown && (
          <RemoveAction
            name={name}
            icon={Trash2}
            command={`skein node rm ${shellQuote(name)}`}
            remove={async () => {
              await control.removeNode({ id })
              location.hash = '/nodes'
            }}
          >
            <p>A removed node can only rejoin as a new node.</p>
          </RemoveAction>
        )}
      </Allowed>
    </>
  )
}

function Labels({ node, name }: { readonly node: Node; readonly name: string }) {
  const before = labelsOf(node)
  const [text, setText] = useDialogState(before.join('\n'), '\n')
  const after = text
    .split('\n')
    .map(line => line.trim())
    .filter(Boolean)
  const key = (label: string): string => label.split('=')[0] ?? ''
  const flags = [
    ...after
      .filter(label => !before.includes(label))
      .map(label => `--label-add ${shellQuote(label)}`),
    ...before
      .filter(label => !after.some(other => key(other) === key(label)))
      .map(label => `--label-rm ${shellQuote(key(label))}`),
  ]
  return (
    <Action
      label="Labels…"
      icon={Tag}
      verb="Save"
      title={`Labels of ${name}`}
      command={['skein node update', ...flags, shellQuote(name)].join(' ')}
      run={async () => {
        const labels = Object.fromEntries(
          after.map(label => [key(label), label.slice(key(label).length + 1)]),
        )
        await changeNode(node, spec => ({
          annotations: { name: specName(spec), labels },
        }))
        return `${name}: labels saved`
      }}
    >
      <label>
        One label per line (name=value)
        <textarea rows={5} value={text} onInput={event => setText(event.currentTarget.value)} />
      </label>
    </Action>
  )
}
