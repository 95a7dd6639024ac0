// Goal: a plan says where a stop-first order comes from, and which key changes it.
// Method: deploy two files with the real CLI, and read the plan of the second.
import t from 'tap'
import { aCluster } from './cluster.ts'

const file = (version: number, route: string) => ({
  'compose.yml': `services:
  given: { image: "a:${version}", deploy: { update_config: { order: stop-first } } }
  plain: { image: "b:${version}" }
  routed: { image: "c:${version}", ${route} }`,
})

t.test('a plan names the source of a stop-first order', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  await cluster.deploy(file(1, ''))
  const routed = file(2, 'x-skein: { routes: [a.example.com] }')
  const { output } = await cluster.deploy(routed, '--dry-run')
  t.match(output, /app_given.*\n.*because the file sets it in update_config\.order/)
  t.match(output, /app_plain.*\n.*the default without a route \(update_config\.order changes it\)/)
  t.match(output, /app_routed.*\n.*kept from an earlier deploy \(update_config\.order changes it\)/)
})
