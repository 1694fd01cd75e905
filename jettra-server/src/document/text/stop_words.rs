//! Stop words: NLTK's lists, adjusted to the words that MongoDB 7.0 was observed to ignore in a search.

use std::collections::HashSet;

/// A language code, the words to add, and the words to remove.
const ADJUSTMENTS: &[(&str, &str, &str)] = &[
    (
        "en",
        "can't cannot could here's how's let's ought that's there's what's when's where's who's why's would",
        "ain aren can couldn d didn doesn don hadn hasn haven isn it'd it'll just ll m ma mightn mightn't \
         mustn needn needn't now o re s shan should've shouldn t that'll ve wasn weren will won wouldn y",
    ),
    ("fi", "tuota tällä", "tallä tuotä"),
    (
        "fr",
        "a alors aucun aussi autre avant avoir bon car ceci cela cet cette ceux chaque ci comme comment \
         dedans dehors depuis deux devrait doit donc dos droite dès début elles encore fais fait faites fois \
         font force haut hors ici juste leurs là maintenant moins mot ni nommés nouveau nouveaux où parce \
         parole personne personnes peu peut plupart pourquoi quand quel quelle quelles quels sans seulement \
         si sien soi sous sujet tandis tellement tels tous tout trop très valeur voient vont vu ça état être",
        "ayante ayantes ayants c s étante étantes étants étée étées",
    ),
    ("de", "unse unsem unsen unses", "anderr unsere unserem unseren unseres"),
    (
        "it",
        "adesso allora altre altri altro ancora avere dentro ecco fare fino fra me no però poco qua quasi qui \
         quindi senza sopra sotto stesso te vai",
        "",
    ),
    ("pt", "", "estar haver ser é"),
    (
        "ro",
        "acolo acum aiurea alaturi asemenea astazi azi b bine c capat conform d degraba exact f g geaba h j k \
         l mare n niciodata p plus r s x z",
        "această acei acele aceşti aceştia aibă alea altcineva astea aveţi aş aţi cât câte câtva câţi cînd \
         cît cîte cîtva cîţi că căci cărei căror cărui către dacă dată dau deşi doi doilea două drept după dă \
         eram eşti fiecare fii fim fiu fiţi fără lângă lîngă mea mei mele mereu meu mie mine multă mulţi \
         mâine mîine mă nişte noastre noastră nostru nouă noştri oricare oricine oricând oricât oricînd \
         oricît oriunde patra patru pic poate pot prima primul puţin puţina puţină până pînă spate sunteţi să \
         săi său ta tale tine toată totuşi toţi trei treia treilea tăi tău undeva uneia unora unu unuia vi \
         voastre voastră vostru vouă voştri vă zi zice îi îl îmi în îţi ăla ălea ăsta ăstea ăştia şi ţi ţie",
    ),
    (
        "ru",
        "говорил жизнь кажется сегодня сказал сказала сказать",
        "впрочем еще зачем конечно лучше ничего опять перед по под после потом потому почти при про сейчас \
         теперь чего чем через что чтоб чтобы чуть",
    ),
    ("es", "sido siendo", "sentid sentida sentidas sentido sentidos siente sintiendo"),
    (
        "tr",
        "altmýþ altý bana bazý ben benden beni benim beþ bin bir birkez birþey birþeyi bizden bizi bizim buna \
         bunda bundan bunu bunun dahi doksan dokuz dört elli iki katrilyon kimden kime kimi kýrk milyar \
         milyon mý nasýl on ona ondan onlar onlardan onlari onlarýn onu otuz sekiz seksen sen senden seni \
         senin sizden sizi sizin trilyon yedi yetmiþ yirmi yüz üç þey þeyden þeyi þeyler þu þuna þunda þundan \
         þunu",
        "aslında az bazı birşey eğer mı nasıl o şey şu",
    ),
];

pub fn of(code: &str) -> HashSet<&'static str> {
    let listed = stop_words::lookup(if code == "nb" { "no" } else { code }).unwrap_or_default();
    let (_, added, removed) = ADJUSTMENTS.iter().copied().find(|(known, ..)| *known == code).unwrap_or_default();
    let kept = listed.iter().copied().filter(|word| !removed.split(' ').any(|other| other == *word));
    kept.chain(added.split_ascii_whitespace()).collect()
}
