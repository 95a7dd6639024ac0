// Goal: a service that shares a directory with another one never leaves it for an empty one.
// Method: locate the path for a task whose constraints exclude the directory's node.
import t from 'tap'
import { homeOfPath } from '../../../../manager/data/paths/home.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { withUser } from '../../../../manager/data/paths/record.ts'

t.test('only a service that has never used the directory gets a separate copy', async t => {
  const home = (users: string[], formerUsers: string[] = []) =>
    homeOfPath(
      [make(v1.PathCopy, { nodeId: 'n1', state: v1.PathCopy.State.CONTENT, users, formerUsers })],
      { path: '/srv/media', writes: true, mayCreate: true, isOptional: false },
      { user: 'web.2', isSpread: false, allows: id => id !== 'n1' },
    ).is
  t.equal(home(['worker.1']), 'open')
  t.equal(home(['worker.1', 'web.1']), 'excluded', 'another replica uses it')
  t.equal(home(['worker.1'], ['web.2']), 'excluded', 'the service was removed and created again')
})

t.test(
  "a replica whose node is gone takes a restored directory, but not its sibling's",
  async t => {
    const on = (nodeId: string, ...users: string[]) =>
      make(v1.PathCopy, { nodeId, state: v1.PathCopy.State.CONTENT, users })
    const home = (copies: Parameters<typeof homeOfPath>[0]) =>
      homeOfPath(
        copies,
        { path: '/srv/db', writes: true, mayCreate: true, isOptional: false },
        { user: 'db.2', isSpread: false, allows: id => id !== 'n1' },
      )
    t.equal(home([on('n1', 'db.2'), on('n2', 'db.1')]).is, 'excluded')
    const shared = withUser([on('n1', 'db.1', 'db.2'), on('n2')], 'db.1', 'n2')
    t.same(home(shared), { is: 'there', nodeIds: ['n2'] })
  },
)
