// An application's problems. An outage shows its cause and the next step, and folds the consequences.
import type { Application } from "api-types";
import { many, t } from "../language";
import { nextStep, outageCause, translation } from "../model/diagnosis";
import { problemHealth, type HealthProblem } from "../model/health";
import { groupBy } from "../model/survey";
import { to } from "../route";
import { Notice, Said } from "./state";

export function Problems({ app }: { app: Application }) {
  const cause = outageCause(app);
  const others = app.status?.health?.problems?.filter((problem) => problem !== cause && problem.kind !== "RecoveryRun") ?? [];
  if (!cause) return <ByLabel problems={others} />;
  const [{ tone, label }, { text, page }] = [problemHealth(cause), nextStep(app, cause)];
  return (
    <>
      <Notice tone={tone}>
        <strong>{t(`Cause: ${label}`, `原因：${label}`)}</strong>
        <Diagnosis of={cause} />
        <p>
          <strong>{t("Next step: ", "下一步：")}</strong>
          {page ? <a href={to(page)}>{text}</a> : text}
        </p>
      </Notice>
      {others.length > 0 && (
        <details>
          <summary>
            {t(many(others.length, "consequence or other problem", "consequences and other problems"), `${others.length} 项后果及其他问题`)}
          </summary>
          <div class="stack">
            <ByLabel problems={others} />
          </div>
        </details>
      )}
    </>
  );
}

function ByLabel({ problems }: { problems: HealthProblem[] }) {
  return (
    <>
      {[...groupBy(problems, (problem) => problemHealth(problem).label)].map(([label, same]) => (
        <Notice tone={problemHealth(same[0]!).tone}>
          <strong>{label}</strong>
          {same.map((problem) => (
            <Diagnosis of={problem} />
          ))}
        </Notice>
      ))}
    </>
  );
}

function Diagnosis({ of }: { of: HealthProblem }) {
  const chinese = translation(of);
  return (
    <>
      {chinese && <div>{chinese}</div>}
      <Said text={of.message} />
    </>
  );
}
