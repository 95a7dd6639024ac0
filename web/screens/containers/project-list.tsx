import { projects } from '../../live/containers.ts'
import { type ComposeProjectView, projectPath } from '../../model/containers.ts'
import { NameLink } from '../../parts/name.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'

const COLUMNS: readonly Column<ComposeProjectView>[] = [
  {
    head: 'Name',
    cell: ({ name }) => <NameLink href={`#${projectPath(name)}`} name={name} />,
    sort: ({ name }) => name,
  },
  {
    head: 'Containers',
    cell: ({ containers }) => containers.length,
    sort: ({ containers }) => containers.length,
  },
  {
    head: 'State',
    cell: ({ look, text }) => <Status look={look} text={text} />,
    className: 'words',
  },
]

/** Lists the projects created by `docker compose up`. Renders nothing if there are none. */
export function ComposeProjects() {
  if (projects.value.length === 0) return null
  return (
    <Section title="Compose projects">
      <Table
        label="Compose projects"
        columns={COLUMNS}
        rows={projects.value}
        keyOf={({ name }) => name}
      />
    </Section>
  )
}
