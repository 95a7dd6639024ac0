import { Layers, Plus } from 'lucide-preact'
import type { GitLinkStatus } from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { linkedStack } from '../../../services/git/link-text.ts'
import { projects } from '../../live/containers.ts'
import { type SealedCopy, sealedCopies } from '../../live/copies.ts'
import { useGitLinks } from '../../live/git-links.ts'
import { services } from '../../live/store.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Page } from '../../parts/page.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { ComposeProjects } from '../containers/project-list.tsx'
import { DeployFromGit } from '../git/link-dialog.tsx'
import { LinkOutcome } from '../git/link-section.tsx'
import { CopyOrigin, CopyProgress, isCopyBusy } from './sealed-copy.tsx'
import { StackState, type StackView } from './stack-state.tsx'

interface StackRow extends StackView {
  readonly link: GitLinkStatus | undefined
  readonly copy: SealedCopy | undefined
}

/** Includes the stacks that have no services yet, but a link or a copy's preparation. */
function stacks(links: readonly GitLinkStatus[]): readonly StackRow[] {
  const own = Map.groupBy(services.value, ({ stack }) => stack)
  const linked = new Map(links.map(link => [linkedStack(link), link]))
  const copies = sealedCopies.value
  return [...new Set([...own.keys(), ...linked.keys(), ...copies.keys()])]
    .filter(name => name !== '')
    .map(name => ({
      name,
      services: own.get(name) ?? [],
      link: linked.get(name),
      copy: copies.get(name),
    }))
    .toSorted((a, b) => naturalCompare(a.name, b.name))
}

const STACKS: readonly Column<StackRow>[] = [
  {
    head: 'Name',
    cell: ({ name, copy }) => (
      <>
        <a href={`#/stacks/${name}`}>{name}</a>
        {copy && (
          <div>
            <CopyOrigin copy={copy} />
          </div>
        )}
      </>
    ),
    sort: ({ name }) => name,
  },
  { head: 'Services', cell: stack => stack.services.length, sort: stack => stack.services.length },
  {
    head: 'State',
    cell: ({ copy, services: own }) => {
      if (copy && isCopyBusy(copy)) return <CopyProgress copy={copy} />
      return own.length === 0 ? 'not deployed' : <StackState services={own} />
    },
    className: 'words',
  },
]

const GIT: Column<StackRow> = {
  head: 'Git',
  cell: ({ link }) => link && <LinkOutcome status={link} />,
  className: 'words',
}

const DEPLOY_FILE = (
  <LinkButton href="#/new/stacks" icon={Layers}>
    Deploy a stack
  </LinkButton>
)

export function Stacks() {
  const { links = [] } = useGitLinks()
  const rows = stacks(links)
  return (
    <Page
      title="Stacks"
      lead="Applications deployed from Compose files"
      actions={
        <Allowed right="deploy" stacks="any">
          <DeployFromGit />
          <LinkButton href="#/new/stacks" icon={Plus} isPrimary>
            Deploy a stack
          </LinkButton>
        </Allowed>
      }
    >
      {(rows.length > 0 || projects.value.length === 0) && (
        <Table
          label="Stacks"
          columns={links.length > 0 ? [...STACKS, GIT] : STACKS}
          rows={rows}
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
