import { Traffic } from './route-traffic.tsx'
import { RouteList, useRoutes } from './routes.tsx'

/** The sections of a service's page that describe its routes. */
export function ServiceRoutes({ id }: { readonly id: string }) {
  const state = useRoutes([id])
  return (
    <>
      <section>
        <h2>Routes</h2>
        <RouteList
          state={state}
          empty="The routes take effect when the new revision starts serving."
        />
      </section>
      {Boolean(state.found?.routes.length) && <Traffic ownerIds={[id]} />}
    </>
  )
}
