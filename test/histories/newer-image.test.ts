import t from 'tap'
import { aCluster } from './cluster.ts'

t.test('the plan names a tag that resolves to a newer image', async t => {
  const cluster = await aCluster(t)
  const file = { 'compose.yml': 'services: { web: { image: "web:latest" } }' }
  await cluster.deploy(file)
  t.notMatch((await cluster.deploy(file, '--dry-run')).output, /newer image/)
  for (const node of cluster.nodes) node.registryVersion = 'pushed again'
  t.match((await cluster.deploy(file, '--dry-run')).output, /web:latest now resolves to a newer/)
})
