// Asks the hub what the user may do, so that pages offer only those actions. The hub still authorizes each request.
import { signal, type Signal } from "@preact/signals";
import { request } from "./request";

type Attributes = { verb: string; resource: string; subresource?: string; namespace?: string | undefined; name?: string | undefined };

const cacheMilliseconds = 60_000;
const reviews = new Map<string, { allowed: Signal<boolean>; askedAt: number }>();

/** False until the hub has answered. If the hub cannot answer, the action is offered and may be refused. */
export function may(attributes: Attributes): boolean {
  const key = JSON.stringify(attributes);
  const review = reviews.get(key) ?? { allowed: signal(false), askedAt: -Infinity };
  if (Date.now() - review.askedAt > cacheMilliseconds) {
    reviews.set(key, Object.assign(review, { askedAt: Date.now() }));
    const spec = { resourceAttributes: { group: "tripod.dev", ...attributes } };
    const body = { apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectAccessReview", spec };
    request<{ status: { allowed: boolean } }>("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", { body }).then(
      ({ status }) => (review.allowed.value = status.allowed),
      () => (review.allowed.value = true),
    );
  }
  return review.allowed.value;
}

type Named = { name: string; namespace?: string | undefined };

export const mayEdit = (resource: string, { namespace, name }: Named): boolean => may({ verb: "patch", resource, namespace, name });

/** The hub lets every team attempt to create a run, so only the permission to update runs identifies an operator. */
export const isOperator = (): boolean => may({ verb: "create", resource: "recoveryruns" }) && may({ verb: "update", resource: "recoveryruns" });

/** Without an application, the question is about a whole center or plan. */
export const mayMove = (app?: Named): boolean =>
  isOperator() || (app !== undefined && may({ verb: "move", resource: "applications", namespace: app.namespace, name: app.name }));

export const mayApprove = (run?: string): boolean => may({ verb: "approve", resource: "recoveryruns", name: run });
