import { Layers, Plus } from 'lucide-preact'
import { groupBy } from '../../../runtime/collections.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { projects } from '../../live/containers.ts'
import { services } from '../../live/store.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Page } from '../../parts/page.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { ComposeProjects } from '../containers/project-list.tsx'
import { StackState, type StackView } from './stack-state.tsx'

function stacks(): readonly StackView[] {
  return [...groupBy(services.value, ({ stack }) => stack)]
    .filter(([name]) => name !== '')
    .map(([name, own]) => ({ name, services: own }))
    .toSorted((a, b) => naturalCompare(a.name, b.name))
}

const STACKS: readonly Column<StackView>[] = [
  {
    head: 'Name',
    cell: ({ name }) => <a href={`#/stacks/${name}`}>{name}</a>,
    sort: ({ name }) => name,
  },
  { head: 'Services', cell: stack => stack.services.length, sort: stack => stack.services.length },
  { head: 'State', cell: stack => <StackState services={stack.services} />, className: 'words' },
]

const DEPLOY_FILE = (
  <LinkButton href="#/stacks/new" icon={Layers}>
    Deploy a stack
  </LinkButton>
)

export function Stacks() {
  return (
    <Page
      title="Stacks"
      lead="Applications deployed from Compose files"
      actions={
        <Allowed right="deploy" stacks="any">
          <LinkButton href="#/stacks/new" icon={Plus} isPrimary>
            Deploy a stack
          </LinkButton>
        </Allowed>
      }
    >
      {(stacks().length > 0 || projects.value.length === 0) && (
        <Table
          label="Stacks"
          columns={STACKS}
          rows={stacks()}
          keyOf={({ name }) => name}
          empty={
            <Empty icon={Layers} actions={DEPLOY_FILE} command="skein deploy compose.yml">
              A stack is the set of services, networks, volumes, secrets and configs in a compose
              file. There are no stacks yet.
            </Empty>
          }
        />
      )}
      <ComposeProjects />
    </Page>
  )
}
