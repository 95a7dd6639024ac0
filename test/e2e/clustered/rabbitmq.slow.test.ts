// Goal: RabbitMQ, which stores its data under its host name, keeps its messages although its
// Compose file sets no host name.
// Method: publish a persistent message to Debian's RabbitMQ before each way of replacing its
// container, and consume it afterwards.
import t from 'tap'
import { inMember, LabStack, LIMIT_MS, type RunningMember } from './stack.ts'

const FILE = `name: queue
services:
  rabbitmq:
    image: rabbitmq:4
    restart: always
    environment: { TZ: UTC }
    volumes: [data:/var/lib/rabbitmq]
    healthcheck:
      test: [CMD, amqp-declare-queue, --durable, --queue, orders]
      interval: 2s
      start_period: 3m
volumes:
  data:
`

t.setTimeout(LIMIT_MS)

t.test('RabbitMQ keeps its messages', { timeout: LIMIT_MS }, async t => {
  const stack = await LabStack.up(t, 'rabbitmq', 'queue', { hosts: 2, managers: 1 })
  const successorOf = (old?: RunningMember): Promise<RunningMember> =>
    stack.until('a new container is healthy', async () =>
      (await stack.members('health=healthy')).find(each => each.container !== old?.container),
    )
  const steps: Record<string, (broker: RunningMember) => Promise<unknown>> = {
    crash: async broker => {
      // amqp-publish does not wait for a confirmation, so make the broker write the message first.
      await inMember(broker, 'rabbitmqctl stop_app')
      await broker.host.docker('kill', broker.container)
    },
    update: () => stack.deploy(FILE.replace('UTC', 'CET')),
    drain: ({ host }) => stack.skein(`node drain --move-data ${host.name}`),
    reboot: ({ host }) => stack.reboot(host),
    'stop and start': async () => {
      await stack.skein('stack stop queue')
      await stack.skein('stack start queue')
    },
  }

  await stack.deploy(FILE)
  let broker = await successorOf()
  for (const [name, act] of Object.entries(steps)) {
    await inMember(broker, `amqp-publish --persistent --routing-key orders --body '${name}'`)
    await act(broker)
    broker = await successorOf(broker)
    t.equal(await inMember(broker, 'amqp-get --queue orders'), name, name)
  }
})
