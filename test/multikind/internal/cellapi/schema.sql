-- Every table that the KeySpace lists has the account in its primary key. No table uses a sequence, so a row is valid in any cell.

-- An account is opened by its first entry, and may be overdrawn.
CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL DEFAULT 0);

-- The column transfer is not unique here, because a constraint would hide the duplicates that the audit looks for.
-- Each entry names the other account, so either entry of a transfer is enough to restore the other one.
CREATE TABLE entries (account bigint, id uuid DEFAULT gen_random_uuid(), transfer text NOT NULL, amount bigint NOT NULL, counterparty bigint,
    PRIMARY KEY (account, id));

-- The inbox lists the transfers that an account has booked. It moves with the account, so the new cell also recognizes a repeated request.
CREATE TABLE inbox (account bigint, transfer text, PRIMARY KEY (account, transfer));

-- The outbox holds the credits that another cell has not confirmed yet. It moves with the paying account.
CREATE TABLE outbox (account bigint, transfer text, payee bigint NOT NULL, amount bigint NOT NULL, PRIMARY KEY (account, transfer));

-- Only the global cell uses this table.
CREATE TABLE rates (currency text PRIMARY KEY, rate numeric NOT NULL);

-- book returns false, and changes nothing, if the account has already booked the transfer.
CREATE FUNCTION book(account bigint, transfer text, amount bigint, counterparty bigint DEFAULT NULL, inbox_key text DEFAULT NULL)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO inbox VALUES (account, coalesce(inbox_key, transfer)) ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    INSERT INTO accounts VALUES (account, amount) ON CONFLICT (id) DO UPDATE SET balance = accounts.balance + amount;
    INSERT INTO entries (account, transfer, amount, counterparty) VALUES (account, transfer, amount, counterparty);
    RETURN true;
END $$;

-- settle books the second entry of a transfer, and returns false if that entry exists. A cell that has lost a debit accepts its ID
-- again. The same ID with another amount or counterparty is therefore a separate transfer, and gets its own key in the inbox.
CREATE FUNCTION settle(account bigint, transfer text, amount bigint, counterparty bigint) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    IF book(account, transfer, amount, counterparty) THEN
        RETURN true;
    END IF;
    -- book has waited for any concurrent booking of this ID, so this statement sees its entry.
    IF EXISTS (SELECT FROM entries e WHERE (e.account, e.transfer, e.amount, e.counterparty) = ($1, $2, $3, $4)) THEN
        RETURN false;
    END IF;
    RETURN book(account, transfer, amount, counterparty, concat_ws('/', 'reused', counterparty, amount, transfer));
END $$;

-- try_enter reports whether this transaction may write a second account. A refusal must not reach the service, which would
-- forward the whole request to that account's cell.
CREATE FUNCTION try_enter(account bigint) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    IF to_regnamespace('tripod') IS NULL THEN -- The database has not joined a KeySpace yet.
        RETURN true;
    ELSIF NOT tripod.owns(account) THEN
        RETURN false;
    END IF;
    PERFORM tripod.enter(account);
    RETURN true;
EXCEPTION WHEN SQLSTATE 'TC421' OR SQLSTATE 'TC503' THEN
    RETURN false;
END $$;

CREATE FUNCTION pay(payer bigint, transfer text, payee bigint, amount bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    same_cell boolean := try_enter(payee);
BEGIN
    IF same_cell THEN -- Locking both accounts in order prevents deadlocks.
        INSERT INTO accounts VALUES (least(payer, payee)), (greatest(payer, payee)) ON CONFLICT (id) DO UPDATE SET balance = 0 WHERE false;
    END IF;
    IF NOT book(payer, transfer, -amount, payee) THEN
        RETURN;
    ELSIF same_cell THEN
        PERFORM settle(payee, transfer, amount, payer);
    ELSE
        INSERT INTO outbox VALUES (payer, transfer, payee, amount);
    END IF;
END $$;
