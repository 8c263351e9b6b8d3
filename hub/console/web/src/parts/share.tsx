export function ShareBar({ label, percent, outdated }: { label: string; percent: number; outdated?: boolean }) {
  return (
    <div class={outdated ? "share quiet" : "share"}>
      <svg aria-hidden="true">
        <rect width={`${percent}%`} height="100%" />
      </svg>
      {label}
    </div>
  );
}
