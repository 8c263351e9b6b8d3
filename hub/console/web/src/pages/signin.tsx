import { led, silentSince } from "../hub/doors";
import { useAction, useLoad } from "../hub/hooks";
import { beginSignIn, fromTripodctl, loginProblem, signInWith } from "../hub/login";
import { request } from "../hub/request";
import { t } from "../language";
import { Field, valuesOf } from "../parts/form";
import { Page } from "../parts/layout";
import { Notice, Problem } from "../parts/state";

export function SignIn() {
  const issuers = useLoad(fromTripodctl ? undefined : "issuers", () => request<string[]>("/console/issuers", { prefix: "" }));
  const action = useAction();
  const useToken = (event: Event) => {
    event.preventDefault();
    const token = valuesOf(event.currentTarget as HTMLFormElement).token ?? "";
    action.run(() => signInWith({ token }));
  };
  return (
    <div class="card signin">
      <Page title={t("Sign in", "登录")}>
        <p>
          {t(
            "The console has no permissions of its own. Everything you do here is authorized and audited under your name.",
            "控制台自身没有任何权限。您的每项操作都将以您的名义鉴权并记录。",
          )}
        </p>
        {(!led.value || silentSince.value !== undefined) && (
          <Notice tone="bad">
            {t(
              "No reachable hub member has a leader. Sign in and open Regions. If you cannot sign in, run:",
              "可连接的 Hub 成员都没有主节点。请登录后打开“区域”页面。如果无法登录，请运行：",
            )}{" "}
            <code>tripodctl region status --key FILE</code>
          </Notice>
        )}
        <Problem error={action.error ?? loginProblem.value ?? issuers.error} />
        {issuers.value?.map((issuer) => (
          <button class="primary" onClick={() => action.run(() => beginSignIn(issuer))}>
            {t(`Sign in with ${issuer.replace("https://", "")}`, `通过 ${issuer.replace("https://", "")} 登录`)}
          </button>
        ))}
        <p class="quiet">
          {t("With a kubeconfig, open the address that this command prints:", "如有 kubeconfig，请打开此命令输出的地址：")}{" "}
          <code>tripodctl console</code>
        </p>
        {!fromTripodctl && (
          <details>
            <summary>{t("Sign in with a token", "使用令牌登录")}</summary>
            <form class="query" onSubmit={useToken}>
              <Field name={t("Token", "令牌")}>
                <input name="token" type="password" required autocomplete="off" />
              </Field>
              <button>{t("Use the token", "使用令牌")}</button>
            </form>
          </details>
        )}
      </Page>
    </div>
  );
}
