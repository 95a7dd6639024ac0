import { nameOf } from '../../services/model/object-names.ts'
import { control } from './call.ts'
import { useQuery } from './query.ts'
import { services, tables } from './store.ts'

/**
 * Returns the path whose page is shown. Up to 0.6, the forms were at paths such as `/stacks/new`.
 * Bookmarks of these still lead to the form, unless an object is named `new`.
 */
export function useRoutedPath(path: string): string {
  const [, kind] = /^\/(services|containers|stacks)\/new$/.exec(path) ?? []
  // A stack that is linked to Git has a page before it has services.
  const { data: isLinked } = useQuery(
    async () =>
      kind === 'stacks' &&
      (await control.listGitLinks({})).links.some(({ link }) => nameOf(link) === 'new'),
    [kind],
  )
  if (kind === undefined || (kind === 'stacks' && isLinked)) return path
  const names =
    kind === 'containers'
      ? [...tables.task.value.values()].map(({ standalone, name }) => standalone && name)
      : services.value.map(({ name, stack }) => (kind === 'stacks' ? stack : name))
  return names.includes('new') ? path : `/new/${kind}`
}
