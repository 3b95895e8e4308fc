/** All operations of the API, in the order of its reference. */
import { version } from "../../core/version.ts";
import { bookRoutes } from "./book-routes.ts";
import { eventRoutes } from "./event-routes.ts";
import { plainRoutes } from "./plain-routes.ts";
import { reportRoutes } from "./report-routes.ts";
import { type Route, route } from "./route.ts";
import { Replica, Status } from "./schemas.ts";
import { searchRoutes } from "./search-routes.ts";

const statusRoute = route(
  {
    id: "getStatus",
    method: "GET",
    path: "/v1/status",
    tag: "Cluster",
    summary: "Ask every replica for its health",
    result: Status,
  },
  async ({ visit }) => {
    const { healthy, replicas } = await visit.bearer.status();
    const shown = (replica: object): object =>
      Object.fromEntries(Object.entries(replica).filter(([field]) => field in Replica.properties));
    return { healthy, version, replicas: replicas.map(shown) };
  },
);

export const routes: readonly Route[] = [
  ...bookRoutes,
  ...reportRoutes,
  ...searchRoutes,
  ...plainRoutes,
  ...eventRoutes,
  statusRoute,
];
