import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { useAction } from "../hub/hooks";
import { t } from "../language";
import { route, withQuery } from "../route";
import { Problem } from "./state";

export function Field({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <label class="field">
      <span>{name}</span>
      {children}
    </label>
  );
}

type ChoiceProps = { name: string; value: string; options: [value: string, label: string][]; choose: (value: string) => void };

export function Choice({ name, value, options, choose }: ChoiceProps) {
  return (
    <Field name={name}>
      <select value={value} onChange={(event) => choose(event.currentTarget.value)}>
        {options.map(([option, label]) => (
          <option value={option}>{label}</option>
        ))}
      </select>
    </Field>
  );
}

export const valuesOf = (form: HTMLFormElement): Record<string, string> =>
  Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value).trim()]));

/** A form whose fields are parameters of the page's address, so that a search can be passed on. */
export function QueryForm({ children }: { children: ComponentChildren }) {
  const submit = (event: Event) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const unchecked = [...form.querySelectorAll("input")].map((input) => [input.name, ""] as const);
    location.hash = withQuery({ ...Object.fromEntries(unchecked), ...valuesOf(form), offset: "", asked: String(Date.now()) });
  };
  return (
    <form class="card query" role="search" onSubmit={submit}>
      {children}
      <button class="primary">{t("Search", "搜索")}</button>
    </form>
  );
}

export function QueryField({ name, parameter, hint, type }: { name: string; parameter: string; hint?: string | undefined; type?: "datetime-local" }) {
  const value = route.value.query.get(parameter) ?? "";
  return (
    <Field name={name}>
      {type ? (
        <input key={value} name={parameter} defaultValue={value} type={type} step={1} />
      ) : (
        <input key={value} name={parameter} defaultValue={value} placeholder={hint} />
      )}
    </Field>
  );
}

/** The value of a datetime-local field as the API takes it. */
export function instant(local: string | null): string | undefined {
  return local && !isNaN(Date.parse(local)) ? new Date(local).toISOString() : undefined;
}

type DialogProps = {
  title: string;
  /** The words of the button that acts. */
  confirm: string;
  danger?: boolean;
  disabled?: boolean;
  act: (values: Record<string, string>) => Promise<unknown>;
  close: () => void;
  children: ComponentChildren;
};

/** Asks before an action. The browser's own dialog keeps the focus inside, and gives it back. */
export function Dialog({ title, confirm, danger, disabled, act, close, children }: DialogProps) {
  const [dialog, id, action] = [useRef<HTMLDialogElement>(null), useId(), useAction()];
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    action.run(() => act(valuesOf(event.currentTarget as HTMLFormElement)).then(() => dialog.current?.close()));
  };
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={close}>
      <form onSubmit={submit}>
        <h2 id={id} tabIndex={-1} autofocus>
          {title}
        </h2>
        {children}
        <Problem error={action.error} />
        <div class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            {t("Cancel", "取消")}
          </button>
          <button class={danger ? "danger" : "primary"} disabled={disabled} aria-disabled={action.busy}>
            {action.busy ? t("Sending…", "正在提交…") : confirm}
          </button>
        </div>
      </form>
    </dialog>
  );
}
