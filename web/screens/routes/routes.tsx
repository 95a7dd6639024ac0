import { Globe } from 'lucide-preact'
import { Allowed } from '../../parts/allowed.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Page } from '../../parts/page.tsx'
import { Traffic } from '../../parts/route-traffic.tsx'
import { RouteList, useRoutes } from '../../parts/routes.tsx'
import { Section } from '../../parts/section.tsx'
import { AutomaticCertificates } from './automatic.tsx'
import { Certificates } from './certificates.tsx'
import { AddRoute, RouteActions } from './route-actions.tsx'

export function RoutesPage() {
  const state = useRoutes([])
  return (
    <Page
      title="Routes"
      lead="Host names that the cluster serves, and their certificates"
      actions={
        <Allowed right="deploy" stacks="any">
          <AddRoute isPrimary />
        </Allowed>
      }
    >
      <Section title="Host names">
        <RouteList
          state={state}
          actions={route => <RouteActions route={route} />}
          empty={
            <Empty
              icon={Globe}
              actions={<AddRoute />}
              command="skein service update --route-add shop.example.com SERVICE"
            >
              A route sends the HTTPS requests for a host name to a service.
            </Empty>
          }
        />
      </Section>
      {Boolean(state.found?.routes.length) && <Traffic ownerIds={[]} />}
      <Certificates />
      <AutomaticCertificates />
    </Page>
  )
}
