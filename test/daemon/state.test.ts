// Goal: a node's stored addresses and membership are read back unchanged, and corruption is
// reported with a remedy.
// Method: write in-memory files, then read, truncate and overwrite them.
import t from 'tap'
import {
  existingMember,
  removeMemberState,
  managerDir,
  MemberKeys,
  memberState,
  writeMember,
} from '../../daemon/member/member-state.ts'
import {
  readAddresses,
  removeAddresses,
  writeAddresses,
} from '../../daemon/host/stored-addresses.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { seededRandom } from '../../runtime/random.ts'

const DIR = '/state'
const PLACE = '/state/place.json'
const MEMBER = '/state/manager/member.json'
const DAMAGES = ['', '{', 'null', '[]', '7', '{"address":7,"managers":[]}', '{"raftId":"1"}']

t.test('stored addresses are read back unchanged', async t => {
  const fs = new MemoryFs()
  const managers = ['[fd00::1]:2377', '10.0.0.2:2377']
  const place = { address: 'fd00::1', dataPathAddress: '10.0.0.1', managers }
  await writeAddresses(fs, DIR, place)
  t.same([...fs.files.keys()], [PLACE])
  t.same(await readAddresses(fs, DIR), place)
  await removeAddresses(fs, DIR)
  t.same([...fs.files.keys()], [])
})

t.test('a missing or corrupt place.json is reported with a remedy', async t => {
  const fs = new MemoryFs()
  const refusal = {
    code: 'DataLoss',
    message:
      /^\/state\/place\.json, which stores this node's address, is missing or corrupt; .*join again: skein swarm leave --force$/,
  }
  await t.rejects(readAddresses(fs, DIR), refusal)
  for (const text of [...DAMAGES, '{"address":"10.0.0.1","managers":[7]}']) {
    await fs.write(PLACE, text)
    await t.rejects(readAddresses(fs, DIR), refusal, text)
  }
})

t.test('a member keeps its id and its key as long as its file exists', async t => {
  const fs = new MemoryFs()
  const first = await memberState(fs, DIR, seededRandom(1))
  t.equal(first.dataKey.length, 32)
  t.ok(Number.isSafeInteger(first.raftId) && first.raftId > 0)
  for (const seed of [2, 3]) {
    const again = await memberState(fs, DIR, seededRandom(seed))
    t.equal(again.raftId, first.raftId)
    t.same([...again.dataKey], [...first.dataKey])
  }
  await fs.write(`${managerDir(DIR)}/raft/log`, 'entries')
  await removeMemberState(fs, DIR)
  t.same([...fs.files.keys()], [], 'the log is removed along with the member file')
  const other = await memberState(fs, DIR, seededRandom(4))
  t.not(other.raftId, first.raftId)
  t.notSame([...other.dataKey], [...first.dataKey])
})

t.test(
  'data keys are stored wrapped when there is a key-encrypting key, which can be replaced',
  async t => {
    const fs = new MemoryFs()
    const random = seededRandom(1)
    const [first, second] = [random.bytes(32), random.bytes(32)]
    const place = (kek?: Uint8Array) => ({ fs, dataDir: DIR, random, kek })
    const text = (): string => new TextDecoder().decode(fs.files.get(MEMBER))
    const state = await memberState(fs, DIR, random)
    const plain = Buffer.from(state.dataKey).toString('base64')
    t.ok(text().includes(plain), 'without a key-encrypting key, data keys are stored unwrapped')

    const keys = new MemberKeys(place(), state)
    await keys.lockWith(first)
    const changed = await existingMember(place(first))
    t.same(
      changed?.formerKeys.map(key => [...key]),
      [[...state.dataKey]],
    )
    t.notSame([...(changed?.dataKey ?? [])], [...state.dataKey])
    for (const key of [changed?.dataKey ?? [], state.dataKey])
      t.notOk(
        text().includes(Buffer.from(key).toString('base64')),
        'no plaintext key appears in the file',
      )
    await t.rejects(memberState(fs, DIR, random), { code: 'FailedPrecondition', message: /locked/ })
    await t.rejects(memberState(fs, DIR, random, second), { code: 'FailedPrecondition' })

    if (changed) await writeMember(place(second), changed)
    t.same(await existingMember(place(second)), changed)
    await t.rejects(memberState(fs, DIR, random, first), { code: 'FailedPrecondition' })
    if (changed) await writeMember(place(), changed)
    t.same(
      await memberState(fs, DIR, random),
      changed,
      'the key-encrypting key can be removed again',
    )

    await writeMember(place(first), changed ?? state)
    const stored = JSON.parse(text()) as { dataKey: string }
    const altered = Buffer.from(stored.dataKey, 'base64')
    altered[40] = (altered[40] ?? 0) ^ 1
    await fs.write(MEMBER, JSON.stringify({ ...stored, dataKey: altered.toString('base64') }))
    await t.rejects(memberState(fs, DIR, random, first), { code: 'DataLoss' })
  },
)

t.test('a key that cannot be stored is not used', async t => {
  const fs = new MemoryFs()
  const random = seededRandom(1)
  const state = await memberState(fs, DIR, random)
  const keys = new MemberKeys({ fs, dataDir: DIR, random }, state)
  const write = fs.write.bind(fs)
  fs.write = () => Promise.reject(new Error('the disk is full'))
  await t.rejects(keys.lockWith(random.bytes(32)), /full/)
  const sealed = keys.sealer.seal(Buffer.from('x'))
  fs.write = write
  const again = new MemberKeys({ fs, dataDir: DIR, random }, await memberState(fs, DIR, random))
  t.equal(Buffer.from(again.sealer.open(sealed)).toString(), 'x')
})

t.test('a corrupt member file stops the manager and is never replaced with a new one', async t => {
  const key = Buffer.alloc(32, 1).toString('base64')
  const cases = [
    ...DAMAGES,
    '{"raftId":1}',
    `{"raftId":1.5,"dataKey":"${key}"}`,
    `{"raftId":0,"dataKey":"${key}"}`,
    '{"raftId":1,"dataKey":""}',
    `{"raftId":1,"dataKey":"${key.slice(0, 20)}"}`,
  ]
  for (const text of cases) {
    const fs = new MemoryFs()
    await fs.write(MEMBER, text)
    await t.rejects(
      memberState(fs, DIR, seededRandom(1)),
      { code: 'DataLoss', message: /^\/state\/manager\/member\.json is corrupt, .*leave --force/ },
      text,
    )
    t.equal(new TextDecoder().decode(await fs.read(MEMBER)), text)
  }
})
